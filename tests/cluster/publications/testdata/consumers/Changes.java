// Keeps a copy with the replication API of the JDBC driver, and resumes as Debezium does. Each change is stored together with its
// own position, so the consumer can stop inside a transaction. A change may arrive twice, but none may be lost.
// consumers_test.go describes the arguments and the output.

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.sql.*;
import java.util.*;
import org.postgresql.PGConnection;
import org.postgresql.replication.LogSequenceNumber;
import org.postgresql.replication.PGReplicationStream;

public class Changes {
  record Message(long position, ByteBuffer data) {
    char type() {
      return (char) data.get(0);
    }
  }

  static final String REPLICATION = "&replication=database&assumeMinServerVersion=10&preferQueryMode=simple";
  static final Map<Integer, String> tables = new HashMap<>();
  static String slot, sourceUrl, pauseNote;
  static Connection copy;
  static Connection replication; // the stream does not keep it reachable, and the driver closes a connection that is collected
  static PGReplicationStream stream;

  public static void main(String[] args) throws Exception {
    slot = args[0];
    sourceUrl = "jdbc:postgresql://" + args[1] + "/" + args[3] + "?user=postgres";
    pauseNote = args[4];
    copy = DriverManager.getConnection("jdbc:postgresql://" + args[2] + "/" + args[3] + "?user=postgres&stringtype=unspecified");
    copy.setSchema(slot);
    copy.setAutoCommit(false);
    if (!query(copy, "SELECT FROM progress").next()) {
      copyTables();
    }
    ResultSet stored = query(copy, "SELECT last_change, last_commit FROM progress FOR UPDATE");
    stored.next();
    long lastChange = position(stored.getString(1));
    long lastCommit = position(stored.getString(2));
    checkRetained(lastChange);
    startStream(lastChange);
    System.out.println("streaming");
    for (Message m : findUnprocessed(lastChange, lastCommit)) {
      process(m);
    }
    while (true) {
      process(read());
    }
  }

  static ResultSet query(Connection c, String sql) throws SQLException {
    return c.createStatement().executeQuery(sql);
  }

  static long position(String text) {
    return LogSequenceNumber.valueOf(text).asLong();
  }

  static void copyTables() throws Exception {
    try (Connection exporter = DriverManager.getConnection(sourceUrl + REPLICATION);
        Connection source = DriverManager.getConnection(sourceUrl)) {
      ResultSet created = query(exporter, "CREATE_REPLICATION_SLOT " + slot + " LOGICAL pgoutput");
      created.next();
      source.setAutoCommit(false);
      source.setTransactionIsolation(Connection.TRANSACTION_REPEATABLE_READ);
      source.createStatement().execute("SET TRANSACTION SNAPSHOT '" + created.getString("snapshot_name") + "'");
      for (ResultSet names = query(source, "SELECT tablename FROM pg_publication_tables WHERE pubname = 'p'"); names.next(); ) {
        var rows = new ByteArrayOutputStream();
        String command = "COPY " + names.getString(1);
        source.unwrap(PGConnection.class).getCopyAPI().copyOut(command + " TO STDOUT", rows);
        copy.unwrap(PGConnection.class).getCopyAPI().copyIn(command + " FROM STDIN", new ByteArrayInputStream(rows.toByteArray()));
      }
      update("INSERT INTO progress VALUES (?, ?)", Collections.nCopies(2, created.getString("consistent_point")));
      copy.commit();
    }
  }

  // Debezium refuses to resume before the slot's restart_lsn.
  static void checkRetained(long lastChange) throws SQLException {
    try (Connection source = DriverManager.getConnection(sourceUrl)) {
      ResultSet row = query(source, "SELECT restart_lsn FROM pg_replication_slots WHERE slot_name = '" + slot + "'");
      row.next();
      if (position(row.getString(1)) > lastChange) {
        throw new IllegalStateException("restart_lsn " + row.getString(1) + " is after " + LogSequenceNumber.valueOf(lastChange));
      }
    }
  }

  static void startStream(long from) throws Exception {
    while (stream == null) {
      replication = DriverManager.getConnection(sourceUrl + REPLICATION);
      try {
        stream = replication.unwrap(PGConnection.class).getReplicationAPI().replicationStream().logical().withSlotName(slot)
            .withSlotOption("proto_version", 1).withSlotOption("publication_names", "p").withSlotOption("messages", true)
            .withStartPosition(LogSequenceNumber.valueOf(from)).start();
      } catch (SQLException e) {
        if (!"55006".equals(e.getSQLState())) { // the previous process still holds the slot
          throw e;
        }
        replication.close();
        Thread.sleep(100);
      }
    }
  }

  // read returns the next message that has a position.
  static Message read() throws SQLException {
    while (true) {
      ByteBuffer data = stream.read().slice();
      if (data.get(0) != 'R') {
        return new Message(stream.getLastReceiveLSN().asLong(), data);
      }
      int id = data.position(1).getInt();
      string(data); // the schema
      tables.put(id, string(data));
    }
  }

  // findUnprocessed discards the messages up to the first one at lastChange. If a new transaction ends before such a message has
  // arrived, it returns the messages of that transaction.
  static List<Message> findUnprocessed(long lastChange, long lastCommit) throws SQLException {
    List<Message> transaction = new ArrayList<>();
    while (true) {
      Message m = read();
      if (m.type() == 'B') {
        transaction.clear();
      } else if (m.position() == lastChange) {
        return List.of();
      }
      transaction.add(m);
      if (m.type() == 'C' && m.position() > lastCommit) {
        return transaction;
      }
    }
  }

  static void process(Message m) throws Exception {
    if (m.type() == 'B') {
      return;
    }
    LogSequenceNumber at = LogSequenceNumber.valueOf(m.position());
    List<String> row = m.type() == 'C' ? List.of() : apply(m);
    update("UPDATE progress SET last_change = ?", List.of(at.asString()));
    if (m.type() == 'C') {
      update("UPDATE progress SET last_commit = last_change", List.of());
    }
    copy.commit();
    if (m.type() == 'C') {
      stream.setFlushedLSN(at);
      stream.forceUpdateStatus();
    }
    if (row.contains(pauseNote)) {
      System.out.println("paused");
      Thread.sleep(Long.MAX_VALUE);
    }
  }

  // apply applies an insert, update or delete, and returns its values. The first column is the key, which never changes.
  static List<String> apply(Message m) throws SQLException {
    ByteBuffer data = m.data().position(1);
    String table = tables.get(data.getInt());
    data.get(); // the kind of tuple
    List<String> row = new ArrayList<>();
    for (int n = data.getShort(); n > 0; n--) {
      row.add(data.get() == 'n' ? null : text(data, data.getInt()));
    }
    update("DELETE FROM " + table + " WHERE id = ?", row.subList(0, 1));
    if (m.type() != 'D') {
      update("INSERT INTO " + table + " VALUES (" + String.join(", ", Collections.nCopies(row.size(), "?")) + ")", row);
    }
    return row;
  }

  static void update(String sql, List<String> values) throws SQLException {
    try (PreparedStatement s = copy.prepareStatement(sql)) {
      for (int i = 0; i < values.size(); i++) {
        s.setString(i + 1, values.get(i));
      }
      s.execute();
    }
  }

  static String text(ByteBuffer data, int length) {
    byte[] bytes = new byte[length];
    data.get(bytes);
    return new String(bytes, StandardCharsets.UTF_8);
  }

  // string reads a string that ends with a zero byte.
  static String string(ByteBuffer data) {
    int length = 0;
    while (data.get(data.position() + length) != 0) {
      length++;
    }
    return text(data, length + 1).substring(0, length);
  }
}
