CREATE TABLE books (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, title text NOT NULL, author text);
INSERT INTO books (title, author) VALUES ('Emma', 'Austen'), ('Persuasion', 'Austen'), ('Middlemarch', 'Eliot');
