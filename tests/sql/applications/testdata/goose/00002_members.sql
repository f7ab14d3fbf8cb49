-- +goose Up
CREATE TYPE role AS ENUM ('owner', 'guest');
CREATE TABLE members (
    team_id int NOT NULL REFERENCES teams ON DELETE CASCADE,
    email text NOT NULL,
    role role NOT NULL DEFAULT 'guest',
    PRIMARY KEY (team_id, email)
);
INSERT INTO members (team_id, email, role) SELECT id, name || '@example.org', 'owner' FROM teams;
ALTER TABLE teams ADD COLUMN size int NOT NULL DEFAULT 0;
UPDATE teams t SET size = (SELECT count(*) FROM members m WHERE m.team_id = t.id);
CREATE INDEX members_email ON members (lower(email));
-- +goose StatementBegin
DO $$
BEGIN
    IF (SELECT sum(size) FROM teams) <> 2 THEN
        RAISE EXCEPTION 'the members were not counted';
    END IF;
END
$$;
-- +goose StatementEnd

-- +goose Down
ALTER TABLE teams DROP COLUMN size;
DROP TABLE members;
DROP TYPE role;
