-- A cursor returns the current labels of the enum values that it has stored.
CREATE TYPE held_mood AS ENUM ('sad', 'glad');
CREATE TABLE held_day (id int PRIMARY KEY, mood held_mood);
INSERT INTO held_day VALUES (1, 'sad'), (2, 'sad');
DECLARE once NO SCROLL CURSOR WITH HOLD FOR SELECT mood, ARRAY[mood], ROW(id, mood), mood::text FROM held_day ORDER BY id;
DECLARE twice SCROLL CURSOR WITH HOLD FOR SELECT mood FROM held_day;
FETCH once;
FETCH twice;
ALTER TYPE held_mood RENAME VALUE 'sad' TO 'blue';
FETCH once;
FETCH FIRST twice;
CLOSE ALL;
DROP TABLE held_day;
DROP TYPE held_mood;
