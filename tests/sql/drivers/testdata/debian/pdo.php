<?php
// PDO and the pgsql extension: values of several types, COPY, what the catalog says.
function same($got, $want) {
    if ($got !== $want) {
        echo json_encode($got), ', want ', json_encode($want), "\n", (new Exception)->getTraceAsString(), "\n";
        exit(1);
    }
}
$at = sprintf('host=%s port=%s dbname=%s', getenv('PGHOST'), getenv('PGPORT'), getenv('PGDATABASE'));
$db = new PDO("pgsql:$at", getenv('PGUSER'), null, [PDO::ATTR_ERRMODE => PDO::ERRMODE_EXCEPTION]);
$db->exec('DROP TABLE IF EXISTS php_t');
$db->exec('CREATE TABLE php_t (id serial PRIMARY KEY, name varchar(20), ok boolean, price numeric(8,2), data bytea, doc jsonb)');
$insert = $db->prepare('INSERT INTO php_t (name, ok, price, data, doc) VALUES (:name, :ok, :price, :data, :doc)');
foreach ([['a', true, 1.5], ['b', false, 2.25]] as [$name, $ok, $price]) {
    $insert->bindValue('name', $name);
    $insert->bindValue('ok', $ok, PDO::PARAM_BOOL);
    $insert->bindValue('price', $price);
    $insert->bindValue('data', "\0\1x", PDO::PARAM_LOB);
    $insert->bindValue('doc', '{"x": 1}');
    $insert->execute();
}
same($db->lastInsertId(), '2');
$rows = $db->query('SELECT id, name, ok, price, data, doc FROM php_t ORDER BY id');
same($rows->getColumnMeta(3)['native_type'], 'numeric');
same($rows->getColumnMeta(1)['table'], 'php_t');
$row = $rows->fetch(PDO::FETCH_ASSOC);
same(stream_get_contents($row['data']), "\0\1x");
unset($row['data']);
same($row, ['id' => 1, 'name' => 'a', 'ok' => true, 'price' => '1.50', 'doc' => '{"x": 1}']);
$rows->closeCursor();
$db->beginTransaction();
try {
    $db->exec('INSERT INTO php_t (id) VALUES (1)');
    same('a duplicate', 'an error');
} catch (PDOException $e) {
    same($e->getCode(), '23505');
}
$db->rollBack();
$db->pgsqlCopyFromArray('php_t', ["10\tx\tt\t1\t\\N\t\\N"]);
same(count($db->pgsqlCopyToArray('php_t')), 3);
$db->beginTransaction();
$db->exec("ALTER TABLE php_t ADD note text NOT NULL DEFAULT 'none', ADD UNIQUE (name)");
$db->commit();
$columns = $db->prepare('SELECT column_name, data_type FROM information_schema.columns WHERE table_name = ? AND is_nullable = ? ORDER BY ordinal_position');
$columns->execute(['php_t', 'NO']);
same($columns->fetchAll(PDO::FETCH_KEY_PAIR), ['id' => 'integer', 'note' => 'text']);
$keys = $db->prepare('SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = CAST(? AS regclass) ORDER BY contype');
$keys->execute(['php_t']);
same($keys->fetchAll(PDO::FETCH_COLUMN), ['PRIMARY KEY (id)', 'UNIQUE (name)']);

$conn = pg_connect($at . ' user=' . getenv('PGUSER'));
same(pg_fetch_assoc(pg_query_params($conn, 'SELECT $1::int + 1 AS x', [4])), ['x' => '5']);
same(pg_meta_data($conn, 'php_t')['id']['type'], 'int4');
same(pg_update($conn, 'php_t', ['name' => 'z'], ['id' => 10]), true);
same(pg_select($conn, 'php_t', ['id' => 10])[0]['name'], 'z');
pg_query($conn, 'LISTEN php');
pg_query($conn, "NOTIFY php, 'hello'");
same(pg_get_notify($conn, PGSQL_ASSOC)['payload'], 'hello');
echo "ok\n";
