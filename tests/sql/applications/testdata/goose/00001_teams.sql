-- +goose Up
CREATE TABLE teams (
    id serial PRIMARY KEY,
    name varchar(80) NOT NULL UNIQUE,
    created_at timestamptz NOT NULL DEFAULT now()
);
INSERT INTO teams (name) VALUES ('red'), ('blue');

-- +goose Down
DROP TABLE teams;
