# DBD::Pg: arrays and bytea, COPY, savepoints, what the catalog says.
use strict;
use warnings;
use DBI;
use DBD::Pg qw(:pg_types);

sub same {
    my ($got, $want) = @_;
    die "$got, want $want, line " . (caller)[2] . "\n" if $got ne $want;
}
my $db = DBI->connect('dbi:Pg:', undef, undef, { RaiseError => 1, PrintError => 0, PrintWarn => 0, AutoCommit => 1 });
$db->do('DROP TABLE IF EXISTS perl_t');
$db->do('CREATE TABLE perl_t (id int PRIMARY KEY, name text NOT NULL, tags text[], raw bytea, n numeric(10,3))');
my $insert = $db->prepare('INSERT INTO perl_t VALUES (?, ?, ?, ?, ?)');
$insert->bind_param(4, undef, { pg_type => PG_BYTEA });
$insert->execute(1, 'a', [ 'x', 'y z' ], "\0\1", 1.5);
$insert->execute(2, 'b', [], undef, undef);
my $row = $db->selectrow_arrayref('SELECT tags, raw, n FROM perl_t WHERE id = 1');
same(join('|', @{ $row->[0] }), 'x|y z');
same($row->[1], "\0\1");
same($row->[2], '1.500');
my $columns = $db->column_info(undef, 'public', 'perl_t', '%')->fetchall_arrayref({});
same(join(',', map { "$_->{COLUMN_NAME}:$_->{TYPE_NAME}:$_->{NULLABLE}" } @$columns),
    'id:integer:0,name:text:0,tags:text[]:1,raw:bytea:1,n:numeric:1');
same($db->primary_key(undef, 'public', 'perl_t'), 'id');
same(scalar(grep { /perl_t/ } $db->tables(undef, 'public', '%', 'TABLE')), 1);
same(scalar(@{ $db->statistics_info(undef, 'public', 'perl_t', 0, 0)->fetchall_arrayref({}) }), 2);
eval { $db->do("INSERT INTO perl_t VALUES (1, 'x')") };
same($db->state, '23505');
$db->begin_work;
$db->pg_savepoint('here');
eval { $db->do('SELECT 1 / 0') };
$db->pg_rollback_to('here');
$db->commit;
$db->do('COPY perl_t (id, name) FROM STDIN');
$db->pg_putcopydata("$_\tn$_\n") for 10 .. 20;
$db->pg_putcopyend;
same($db->selectrow_array('SELECT count(*) FROM perl_t'), 13);
print "ok\n";
