BEGIN;
CREATE TABLE authors (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, name text NOT NULL UNIQUE);
INSERT INTO authors (name) SELECT DISTINCT author FROM books;
ALTER TABLE books ADD COLUMN author_id bigint REFERENCES authors;
UPDATE books SET author_id = a.id FROM authors a WHERE a.name = books.author;
ALTER TABLE books ALTER COLUMN author_id SET NOT NULL, DROP COLUMN author;
COMMIT;
