-- [schema]
CREATE TABLE tenant (id uuid PRIMARY KEY, name text NOT NULL);
CREATE TABLE member (id uuid PRIMARY KEY, tenant_id uuid NOT NULL REFERENCES tenant, email text NOT NULL UNIQUE);
CREATE TABLE project (id uuid PRIMARY KEY, tenant_id uuid NOT NULL REFERENCES tenant, name text, comments int NOT NULL DEFAULT 0);
CREATE TABLE task (id uuid PRIMARY KEY, tenant_id uuid NOT NULL REFERENCES tenant, project_id uuid NOT NULL REFERENCES project ON DELETE CASCADE,
  status bigint NOT NULL, title text, created_at timestamptz NOT NULL DEFAULT now());
CREATE TABLE comment (id uuid PRIMARY KEY, tenant_id uuid NOT NULL REFERENCES tenant, task_id uuid NOT NULL REFERENCES task ON DELETE CASCADE,
  author_id uuid NOT NULL REFERENCES member, body text, created_at timestamptz NOT NULL DEFAULT now());
CREATE FUNCTION key(n int) RETURNS uuid LANGUAGE sql IMMUTABLE RETURN md5(n::text)::uuid;
INSERT INTO tenant SELECT key(n), n FROM generate_series(1, @tenants) n;
INSERT INTO member SELECT key(n), key((n + 4) / 5), n || '@example.com' FROM generate_series(1, @tenants * 5) n;
INSERT INTO project SELECT key(n), key((n + 4) / 5), 'project ' || n FROM generate_series(1, @tenants * 5) n;
INSERT INTO task SELECT key(n), key((n + 49) / 50), key((n + 9) / 10), 1, 'task ' || n FROM generate_series(1, @tenants * 50) n;
INSERT INTO comment SELECT key(n), key((n + 49) / 50), key(n), key((n + 9) / 10), 'first' FROM generate_series(1, @tenants * 50) n;
CREATE INDEX ON member (tenant_id);
CREATE INDEX ON project (tenant_id);
CREATE INDEX ON task (project_id, created_at);
CREATE INDEX ON comment (task_id, created_at);

-- [page]
SELECT * FROM member WHERE id = @user;
SELECT * FROM project WHERE tenant_id = @tenant AND id = @project;
SELECT * FROM task WHERE tenant_id = @tenant AND project_id = @project ORDER BY created_at DESC LIMIT 20;
SELECT comment.*, email FROM comment JOIN member ON member.id = author_id WHERE task_id = @task ORDER BY created_at LIMIT 5;

-- [write]
BEGIN;
UPDATE task SET status = @status WHERE tenant_id = @tenant AND id = @task;
INSERT INTO comment (id, tenant_id, task_id, author_id, body) VALUES (@new, @tenant, @task, @user, 'reply');
UPDATE project SET comments = comments + 1 WHERE id = @project;
COMMIT;
