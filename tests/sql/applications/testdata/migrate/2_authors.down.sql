ALTER TABLE books ADD COLUMN author text;
UPDATE books SET author = (SELECT name FROM authors WHERE id = author_id);
ALTER TABLE books DROP COLUMN author_id;
DROP TABLE authors;
