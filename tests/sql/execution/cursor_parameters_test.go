package execution

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// The server-side cursors of psycopg 3 send DECLARE with bound parameters.
func TestCursorWithParameters(t *testing.T) { testcluster.Run(t, testCursorWithParameters) }

func testCursorWithParameters(t *testing.T) {
	s := startNode(t)
	s.exec("CREATE TABLE t AS SELECT generate_series(1, 5) id; BEGIN")
	for name, options := range map[string]string{"plain": "CURSOR", "held": "SCROLL CURSOR WITH HOLD"} {
		sql := "DECLARE " + name + " " + options + " FOR SELECT $2 || id FROM t WHERE id > $1 ORDER BY id"
		if _, err := s.conn.ExecParams(t.Context(), sql, [][]byte{[]byte("3"), []byte(name)}, nil, nil, nil).Close(); err != nil {
			t.Fatal(err)
		}
		s.want("FETCH "+name, name+"4")
	}
	s.want("FETCH plain", "plain5")
	s.exec("COMMIT")
	s.want("FETCH held", "held5")
	s.want("DECLARE c CURSOR WITH HOLD FOR SELECT $1::int", "42P02")
}
