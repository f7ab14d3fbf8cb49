-- The queries of one tenant's page on schema.sql, for pgbench -n -f.
\set p random(1,200)
SELECT * FROM project WHERE id = :p;
SELECT t.*, s.name FROM task t JOIN status s ON s.id = t.status_id WHERE t.project_id = :p ORDER BY t.id LIMIT 20;
SELECT count(*) FROM comment c JOIN task t ON t.id = c.task_id WHERE t.project_id = :p;
