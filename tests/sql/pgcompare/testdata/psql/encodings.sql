-- COPY in encodings of single bytes: the two bytes of é in UTF-8 are Ã© in LATIN1.
CREATE TABLE recoded ("Ã©" text, n int);
COPY recoded FROM STDIN (ENCODING 'latin1');
é	1
\.
COPY recoded FROM STDIN (FORMAT csv, ENCODING 'WIN1251');
"é,é",2
\.
SELECT * FROM recoded ORDER BY n;
COPY (SELECT * FROM recoded WHERE n = 1) TO STDOUT (FORMAT csv, HEADER, ENCODING 'iso-8859-1');
COPY (SELECT * FROM recoded WHERE n = 2) TO STDOUT (ENCODING 'win1251');
COPY (SELECT * FROM recoded WHERE n = 2) TO STDOUT (ENCODING 'latin1');
DROP TABLE recoded;
