// JDBC: migrates, writes, reads, and asks its metadata. Prints "ok" at the end.
import java.io.StringReader;
import java.math.BigDecimal;
import java.sql.*;
import java.time.OffsetDateTime;
import java.util.*;
import javax.xml.parsers.DocumentBuilderFactory;
import javax.xml.xpath.XPathFactory;
import org.postgresql.PGConnection;

public class Jdbc {
    static void same(Object got, Object want) {
        if (!want.equals(got)) throw new AssertionError(got + ", want " + want);
    }

    static String all(ResultSet rows, String... columns) throws SQLException {
        var out = new StringJoiner(" ");
        while (rows.next()) for (var c : columns) out.add(rows.getString(c));
        return out.toString();
    }

    // The driver passes a parameter of type void for each result of a function.
    static void calls(Connection c, Statement s) throws SQLException {
        s.execute("CREATE FUNCTION answer() RETURNS int LANGUAGE sql AS 'SELECT 42'");
        s.execute("CREATE FUNCTION plus(a int, b int DEFAULT 2) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN a + b; END'");
        s.execute("CREATE FUNCTION halves(OUT low int, n int, OUT high int) LANGUAGE sql AS 'SELECT n / 2, n - n / 2'");
        for (var sql : List.of("{? = call answer()}", "{? = call plus(40)}", "{? = call plus(b => 1, a => 41)}", "{? = call abs(-42)}")) {
            var call = c.prepareCall(sql);
            call.registerOutParameter(1, Types.INTEGER);
            call.execute();
            same(call.getInt(1), 42);
        }
        var call = c.prepareCall("{call halves(?, ?, ?)}");
        for (int i = 0; i < 4; i++) { // the later ones as a named statement
            call.registerOutParameter(1, Types.INTEGER);
            call.setInt(2, 2 * i + 1);
            call.registerOutParameter(3, Types.INTEGER);
            call.execute();
            same(List.of(call.getInt(1), call.getInt(3)), List.of(i, i + 1));
        }
    }

    public static void main(String[] args) throws Exception {
        var env = System.getenv();
        var url = "jdbc:postgresql://" + env.get("PGHOST") + ":" + env.get("PGPORT") + "/" + env.get("PGDATABASE") + "?prepareThreshold=2&reWriteBatchedInserts=true";
        try (var c = DriverManager.getConnection(url, env.get("PGUSER"), ""); var s = c.createStatement()) {
            c.setAutoCommit(false);
            s.execute("CREATE SCHEMA jdbc");
            c.setSchema("jdbc");
            s.execute("CREATE TYPE mood AS ENUM ('sad', 'ok')");
            s.execute("CREATE TABLE author (id serial PRIMARY KEY, name varchar(20) NOT NULL UNIQUE, mood mood DEFAULT 'ok')");
            s.execute("CREATE TABLE book (id bigint PRIMARY KEY, author int REFERENCES author ON DELETE CASCADE, price numeric(8,2), tags text[], at timestamptz)");
            s.execute("COMMENT ON TABLE book IS 'for sale'");
            var insert = c.prepareStatement("INSERT INTO author (name) VALUES ('ada')", Statement.RETURN_GENERATED_KEYS);
            insert.executeUpdate();
            same(all(insert.getGeneratedKeys(), "id", "mood"), "1 ok");
            var at = OffsetDateTime.parse("2020-01-02T03:04:05.678Z");
            insert = c.prepareStatement("INSERT INTO book VALUES (?, 1, ?, ?, ?)");
            for (int i = 1; i <= 9; i++) {
                insert.setLong(1, i);
                insert.setBigDecimal(2, new BigDecimal("1.50"));
                insert.setArray(3, c.createArrayOf("text", new String[] {"a", "b c"}));
                insert.setObject(4, at);
                insert.addBatch();
            }
            insert.executeBatch();
            var savepoint = c.setSavepoint();
            try {
                s.execute("INSERT INTO book (id, author) VALUES (10, 7)");
                throw new AssertionError("no such author");
            } catch (SQLException e) {
                same(e.getSQLState(), "23503");
            }
            c.rollback(savepoint);
            same(c.unwrap(PGConnection.class).getCopyAPI().copyIn("COPY author (name) FROM STDIN", new StringReader("grace\n")), 1L);
            c.commit();

            var select = c.prepareStatement("SELECT * FROM book WHERE id >= ? ORDER BY id");
            for (int i = 0; i < 4; i++) { // the later ones in binary
                select.setFetchSize(i);
                select.setInt(1, 7);
                var rows = select.executeQuery();
                rows.next();
                same(List.of(rows.getBigDecimal(3), List.of((String[]) rows.getArray(4).getArray()), rows.getObject(5, OffsetDateTime.class)),
                    List.of(new BigDecimal("1.50"), List.of("a", "b c"), at));
                same(rows.getMetaData().getTableName(1) + rows.getMetaData().isNullable(1), "book0");
                same(all(rows, "id"), "8 9");
            }
            var updatable = c.createStatement(ResultSet.TYPE_SCROLL_INSENSITIVE, ResultSet.CONCUR_UPDATABLE).executeQuery("SELECT id, name FROM author WHERE id = 2");
            updatable.next();
            updatable.updateString("name", "edsger");
            updatable.updateRow();
            same(all(s.executeQuery("SELECT name FROM author ORDER BY id"), "name"), "ada edsger");

            var m = c.getMetaData();
            same(all(m.getTables(null, "jdbc", "%", new String[] {"TABLE"}), "TABLE_NAME", "REMARKS"), "author null book for sale");
            same(all(m.getColumns(null, "jdbc", "author", "%"), "COLUMN_NAME", "TYPE_NAME", "IS_AUTOINCREMENT"), "id serial YES name varchar NO mood mood NO");
            same(all(m.getPrimaryKeys(null, "jdbc", "book"), "COLUMN_NAME", "PK_NAME"), "id book_pkey");
            same(all(m.getImportedKeys(null, "jdbc", "book"), "PKTABLE_NAME", "FKCOLUMN_NAME", "DELETE_RULE"), "author author 0");
            same(all(m.getExportedKeys(null, "jdbc", "author"), "FK_NAME"), "book_author_fkey");
            same(all(m.getIndexInfo(null, "jdbc", "author", true, false), "INDEX_NAME", "COLUMN_NAME"), "author_name_key name author_pkey id");
            same(all(m.getBestRowIdentifier(null, "jdbc", "book", 0, false), "COLUMN_NAME"), "id");
            same(all(m.getSchemas(null, "jdbc"), "TABLE_SCHEM"), "jdbc");
            for (var rows : List.of(m.getCatalogs(), m.getTypeInfo(), m.getTablePrivileges(null, "jdbc", "book"), m.getColumnPrivileges(null, "jdbc", "book", "id"),
                m.getFunctions(null, "pg_catalog", "abs"), m.getFunctionColumns(null, "pg_catalog", "abs", "%"), m.getUDTs(null, "jdbc", "%", null))) {
                same(rows.next(), true);
            }
            same(m.getProcedures(null, "jdbc", "%").next(), false);
            same(m.getSQLKeywords().isEmpty(), false);
            var explained = s.executeQuery("EXPLAIN (FORMAT XML, ANALYZE, VERBOSE) SELECT name FROM author WHERE name < 'b&' ORDER BY 1 LIMIT 1");
            explained.next();
            var plan = DocumentBuilderFactory.newInstance().newDocumentBuilder().parse(explained.getSQLXML(1).getBinaryStream());
            var path = XPathFactory.newInstance().newXPath();
            same(path.evaluate("/explain/Query/Plan/Actual-Rows", plan), "1");
            same(path.evaluate("//Plans/Plan[Relation-Name = 'author']/Parent-Relationship", plan), "Outer");
            calls(c, s);
            s.execute("DROP SCHEMA jdbc CASCADE");
            c.commit();
        }
        System.out.println("ok");
    }
}
