-- [schema]
CREATE TABLE tenant (id bigint PRIMARY KEY, name text NOT NULL);
CREATE TABLE status (id bigint PRIMARY KEY, name text NOT NULL);
CREATE TABLE member (tenant_id bigint REFERENCES tenant, id bigint, email text NOT NULL, PRIMARY KEY (tenant_id, id), UNIQUE (tenant_id, email));
CREATE TABLE project (tenant_id bigint REFERENCES tenant, id bigint, name text, comments int NOT NULL DEFAULT 0, PRIMARY KEY (tenant_id, id));
CREATE TABLE task (tenant_id bigint, id bigint, project_id bigint NOT NULL, status_id bigint NOT NULL REFERENCES status, title text,
  PRIMARY KEY (tenant_id, id), FOREIGN KEY (tenant_id, project_id) REFERENCES project ON DELETE CASCADE);
CREATE TABLE comment (tenant_id bigint, id bigserial, task_id bigint NOT NULL, author_id bigint NOT NULL, body text,
  PRIMARY KEY (tenant_id, id), FOREIGN KEY (tenant_id, task_id) REFERENCES task ON DELETE CASCADE,
  FOREIGN KEY (tenant_id, author_id) REFERENCES member);
INSERT INTO status VALUES (1, 'new'), (2, 'started'), (3, 'closed');
INSERT INTO tenant SELECT n, n FROM generate_series(1, @tenants) n;
INSERT INTO member SELECT (n + 4) / 5, n, n || '@example.com' FROM generate_series(1, @tenants * 5) n;
INSERT INTO project SELECT (n + 4) / 5, n, 'project ' || n FROM generate_series(1, @tenants * 5) n;
INSERT INTO task SELECT (n + 49) / 50, n, (n + 9) / 10, 1, 'task ' || n FROM generate_series(1, @tenants * 50) n;
INSERT INTO comment (tenant_id, task_id, author_id, body) SELECT (n + 49) / 50, n, (n + 9) / 10, 'first' FROM generate_series(1, @tenants * 50) n;
CREATE INDEX ON task (tenant_id, project_id);
CREATE INDEX ON comment (tenant_id, task_id);

-- [citus]
SET citus.multi_shard_modify_mode = sequential;
SELECT create_reference_table('status');
SELECT create_distributed_table('tenant', 'id');
SELECT create_distributed_table('member', 'tenant_id');
SELECT create_distributed_table('project', 'tenant_id');
SELECT create_distributed_table('task', 'tenant_id');
SELECT create_distributed_table('comment', 'tenant_id');

-- [page]
SELECT * FROM project WHERE tenant_id = @tenant AND id = @project;
SELECT task.*, status.name FROM task JOIN status ON status.id = status_id WHERE tenant_id = @tenant AND project_id = @project
  ORDER BY task.id LIMIT 20;
SELECT count(*) FROM comment JOIN task ON (task.tenant_id = comment.tenant_id AND task.id = task_id)
  WHERE task.tenant_id = @tenant AND project_id = @project;

-- [write]
BEGIN;
SELECT * FROM project WHERE tenant_id = @tenant AND id = @project;
UPDATE task SET status_id = @status WHERE tenant_id = @tenant AND id = @task;
INSERT INTO comment (tenant_id, task_id, author_id, body) VALUES (@tenant, @task, @user, 'reply');
UPDATE project SET comments = comments + 1 WHERE tenant_id = @tenant AND id = @project;
COMMIT;
