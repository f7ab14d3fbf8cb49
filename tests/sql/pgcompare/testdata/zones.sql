-- Time zones by name, abbreviation, offset and rules.
SET TimeZone = 'UTC';
SELECT timestamptz '2022-07-01 00:00+00' AT TIME ZONE 'CET', timestamptz '2022-07-01 00:00+00' AT TIME ZONE 'PDT', timestamptz '2022-07-01 00:00+00' AT TIME ZONE 'MSK';
SELECT timestamp '2022-07-01' AT TIME ZONE 'CET', timezone('est', timestamp '2022-07-01'), timezone('Europe/Berlin', timestamp '2022-07-01');
SELECT timestamptz '2022-07-01 00:00+00' AT TIME ZONE 'MSD', timestamp '1985-07-01' AT TIME ZONE 'MSD', timestamptz '1985-07-01 00:00 MSD', timestamptz '2012-07-01 00:00 MSK';
SELECT timestamptz '2022-07-01 00:00+00' AT TIME ZONE '+05', timestamptz '2022-07-01 00:00+00' AT TIME ZONE '5', timestamptz '2022-07-01 00:00+00' AT TIME ZONE interval '-02:30';
SELECT timestamptz '2022-07-01 00:00+00' AT TIME ZONE 'foo5bar', timestamptz '2022-01-01 00:00+00' AT TIME ZONE 'foo5bar', timestamptz '2022-07-01 00:00+00' AT TIME ZONE 'CET-1CEST,M3.5.0,M10.5.0/3';
SELECT timestamptz '2022-07-01 00:00+00' AT TIME ZONE 'XYZ';
SELECT timestamptz '2022-07-01 00:00+00' AT TIME ZONE interval '1 day';
SELECT make_timestamptz(2022, 7, 1, 0, 0, 0, 'CET'), make_timestamptz(2022, 7, 1, 0, 0, 0, '+05'), make_timestamptz(2022, 7, 1, 0, 0, 0, 'FOO5'), make_timestamptz(2022, 7, 1, 0, 0, 0, 'MSK');
SELECT make_timestamptz(2022, 7, 1, 0, 0, 0, '5');
SELECT make_timestamptz(2022, 7, 1, 0, 0, 0, '+95');
SELECT date_trunc('day', timestamptz '2022-07-01 22:30+00', 'CET'), date_trunc('day', timestamptz '2022-07-01 22:30+00', 'MSD'), date_trunc('day', timestamptz '2022-07-01 12:00+00', '+05');
SET TIME ZONE 'PDT';
SET TIME ZONE 'foo5bar';
SHOW TimeZone;
SELECT timestamptz '2022-07-01 00:00+00', to_char(timestamptz '2022-07-01 00:00+00', 'TZ OF');
SET TIME ZONE INTERVAL '+01:30' HOUR TO MINUTE;
SHOW TimeZone;
SET TIME ZONE -3;
SHOW TimeZone;
-- Zones that have no name of their own for the abbreviation.
SELECT timestamptz '2022-07-01 00:00+00' AT TIME ZONE 'CLT', timestamp '2024-12-31 12:00' AT TIME ZONE 'CLT', '2022-07-01 10:00 CLT'::timestamptz, date_trunc('decs', timestamp '2022-07-01');
-- Months and days are counted by the session's clock, of constants too.
SET TIME ZONE 'Europe/Berlin';
SELECT age(timestamptz '2022-11-01', timestamptz '2022-03-01'), age(timestamptz '2022-03-01', timestamptz '2022-11-01 05:00');
SET TIME ZONE 'UTC';

-- Zones without leap seconds by their other names, and what PostgreSQL makes of a number.
SELECT timestamptz '2020-01-01 00:00Z' AT TIME ZONE 'posix/Europe/Berlin', timestamptz '2020-01-01 00:00Z' AT TIME ZONE '3.5', timestamptz '2020-07-01 00:00Z' AT TIME ZONE '-3.5', timestamptz '2020-07-01 00:00Z' AT TIME ZONE 'Foo/Bar5';
SET TimeZone = 'posix/europe/berlin';
SHOW TimeZone;
CREATE VIEW there AS SELECT '2020-01-01 00:00Z'::timestamptz::text;
SET TimeZone = ' 3.5';
SHOW TimeZone;
CREATE VIEW elsewhere AS SELECT date '2020-01-01'::timestamptz::text;
SELECT * FROM there, elsewhere;
DROP VIEW there, elsewhere;
SET TIME ZONE INTERVAL '2' HOUR;
SELECT current_setting('TimeZone'), timestamptz '2020-01-01 00:00+00';
SET TIME ZONE INTERVAL '-8:30:45' HOUR TO MINUTE;
SHOW TimeZone;
SET TimeZone = 'interval ''3 hours''';
SELECT current_setting('TimeZone'), timestamptz '2020-01-01 00:00+00';
SET TimeZone = 'America/Sao_Paulo';
SELECT now() < date '500000-01-01', date '500000-01-01' < timestamptz 'infinity';
RESET TimeZone;
