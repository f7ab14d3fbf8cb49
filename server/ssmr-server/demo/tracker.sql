-- A task tracker for many companies, written for one server. It has no placement options, and task has no tenant column.

CREATE USER tracker;
GRANT CREATE ON SCHEMA public TO tracker;
SET ROLE tracker;

CREATE TABLE company (
    id   bigserial PRIMARY KEY,
    name text NOT NULL
);

CREATE TABLE project (
    id         bigserial PRIMARY KEY,
    company_id bigint NOT NULL REFERENCES company,
    last_task  bigint NOT NULL DEFAULT 0
);

CREATE TABLE task (
    id         bigserial PRIMARY KEY,
    project_id bigint NOT NULL REFERENCES project,
    number     bigint NOT NULL
);

CREATE INDEX ON project (company_id);
CREATE INDEX ON task (project_id);

RESET ROLE;
