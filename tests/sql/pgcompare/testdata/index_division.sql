-- An index rejects a row for which its expression divides by zero.
CREATE TABLE divisor (id int PRIMARY KEY, a int, b int);
INSERT INTO divisor VALUES (1, 1, 0);
CREATE INDEX ON divisor ((10 / a));
INSERT INTO divisor VALUES (2, 0, 1);
UPDATE divisor SET a = 0;
CREATE INDEX ON divisor (id) WHERE 10 % b = 0;
CREATE INDEX ON divisor ((10 / b)) WHERE b <> 0;
INSERT INTO divisor VALUES (3, 2, 0), (4, 5, 2);
SELECT id FROM divisor WHERE 10 / a = 5;
SELECT id FROM divisor WHERE b <> 0 AND 10 / b = 5;
DROP TABLE divisor;
