package migrate

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestWithoutPasswords(t *testing.T) {
	for _, connString := range []string{
		"postgres://ada:secret@a:1,b:2/shop?sslmode=disable",
		"postgresql://ada:se%40cret%2Fsecret@a/shop",
		"postgres://ada@a:1/shop?password=secret&application_name=x",
		"postgres://a:1/shop?user=ada&sslpassword=secret&password=secret",
		"postgres://a:1?dbname=shop&user=ada%40example.org&password=secret",
		"postgres://ada:secret?secret@a/shop",
		"host=a password=secret user=ada dbname=shop",
		`host=a password = 'secret \' user=secret' user=ada sslpassword=secret\ secret dbname='my shop'`,
	} {
		want, err := pgconn.ParseConfig(connString)
		if err != nil {
			t.Fatalf("%s: %v", connString, err)
		}
		public := withoutPasswords(connString)
		got, err := pgconn.ParseConfig(public)
		if err != nil || strings.Contains(public, "secret") || got.Host != want.Host || got.Port != want.Port || got.User != want.User || got.Database != want.Database {
			t.Errorf("withoutPasswords(%q) = %q, which has a password or names another database: %v", connString, public, err)
		}
	}
}

func TestInvalidConnStringIsNotQuoted(t *testing.T) {
	for _, connString := range []string{"postgres://ada:my@secret@a/shop", "host=a password=my secret", "postgres://ada:secret/x@a/shop"} {
		if _, err := New(Config{Source: connString}, nil); err == nil || strings.Contains(Describe(err), "secret") {
			t.Errorf("New with %q returned %v, want an error without the password", connString, err)
		}
	}
}

func TestConnStringKeepsLogin(t *testing.T) {
	want, err := pgconn.ParseConfig(`host=a,b port=1,2 user=ada password='it\'s \\ odd' dbname=shop sslmode=verify-full`)
	if err != nil {
		t.Fatal(err)
	}
	got, err := pgconn.ParseConfig(connString(want))
	if err != nil || got.Password != want.Password || len(got.Fallbacks) != 1 || got.Fallbacks[0].Port != 2 || got.TLSConfig.InsecureSkipVerify {
		t.Errorf("connString returned %q: %v", connString(want), err)
	}
}

func TestParseDump(t *testing.T) {
	header := func(name, kind string) string {
		return "\n--\n-- Name: " + name + "; Type: " + kind + "; Schema: public; Owner: o'hara\n--\n\n"
	}
	function := "CREATE FUNCTION f() AS $_$ $$ '" + header("forged", "TABLE") + "DROP ROLE ada; $_$;"
	comment := `COMMENT ON FUNCTION "f'"() IS 'it''s` + strings.ReplaceAll(header("forged", "TABLE"), "'", "''") + "';"
	const partitioned = "CREATE TABLE t (\n)\nPARTITION BY LIST ((a || ';'));"
	const index, key = "CREATE INDEX i ON ONLY public.t USING btree (a);", "ALTER TABLE ONLY public.t\n    ADD CONSTRAINT \"p k\" PRIMARY KEY (a);"
	got := parseDump("\n\\restrict abc\nSET statement_timeout = 0;" + header("f()", "FUNCTION") + function + header("FUNCTION f()", "COMMENT") + comment +
		header("t", "TABLE") + partitioned + header("i", "INDEX") + index + header("t p k", "CONSTRAINT") + key +
		"\n--\n-- PostgreSQL database dump complete\n--\n\n\\unrestrict abc\n")
	want := []object{
		{Name: "FUNCTION public.f()", Phase: creating, SQL: function},
		{Name: "COMMENT public.FUNCTION f()", Phase: creating, SQL: comment},
		{Name: "TABLE public.t", Phase: creating, SQL: partitioned},
		{Name: "INDEX public.i on public.t", Phase: building, SQL: index},
		{Name: "CONSTRAINT public.t p k", Phase: creating, SQL: key},
	}
	if !slices.Equal(got, want) {
		t.Errorf("parseDump returned\n%+v, want\n%+v", got, want)
	}
}

func TestParseDumpOfPartitions(t *testing.T) {
	entry := func(id, name, kind, sql string) string {
		return "\n--\n-- TOC entry " + id + "\n-- Name: " + name + "; Type: " + kind + "; Schema: public; Owner: ada\n--\n\n" + sql
	}
	const create, attach = "CREATE TABLE public.p (a int);", "ALTER TABLE ONLY public.t ATTACH PARTITION public.p DEFAULT;"
	got := parseDump(entry("1 (class 1259 OID 20000)", "p", "TABLE", create) + entry("2 (class 0 OID 0)", "p", "TABLE ATTACH", attach) +
		entry("3 (class 0 OID 0)", "p_pkey", "INDEX ATTACH", "ALTER INDEX public.t_pkey ATTACH PARTITION public.p_pkey;"))
	id := catalogID{pgClass, 20000}
	want := []object{
		{Name: "TABLE public.p", Phase: creating, SQL: create, id: id, ownsID: true},
		{Name: "TABLE ATTACH public.p", Phase: creating, SQL: attach, id: id},
	}
	if !slices.Equal(got, want) {
		t.Errorf("parseDump returned\n%+v, want\n%+v", got, want)
	}
}

func TestWithoutMaintain(t *testing.T) {
	for sql, want := range map[string]string{
		"GRANT SELECT,MAINTAIN,UPDATE ON TABLE t TO a;":                                       "GRANT SELECT,UPDATE ON TABLE t TO a;",
		"GRANT MAINTAIN ON TABLE \"t;\" TO a;\nGRANT ALL ON TABLE t TO b;":                    "GRANT ALL ON TABLE t TO b;",
		"ALTER DEFAULT PRIVILEGES FOR ROLE \"GRANT x\" GRANT MAINTAIN,UPDATE ON TABLES TO a;": "ALTER DEFAULT PRIVILEGES FOR ROLE \"GRANT x\" GRANT UPDATE ON TABLES TO a;",
		"GRANT SELECT(\"x\nGRANT MAINTAIN ON y;\") ON TABLE t TO a;":                          "GRANT SELECT(\"x\nGRANT MAINTAIN ON y;\") ON TABLE t TO a;",
	} {
		if got, found := withoutMaintain(sql); got != want || found != (got != sql) {
			t.Errorf("withoutMaintain(%q) = %q, %t, want %q", sql, got, found, want)
		}
	}
}
