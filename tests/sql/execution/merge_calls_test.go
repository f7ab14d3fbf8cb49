package execution

import "testing"

// A volatile function in a MERGE either sees the statement's earlier rows, or the statement is rejected.
func TestMergeCallsSeeEarlierRows(t *testing.T) {
	forEachQueue(t, func(s, _ session) {
		s.exec(`CREATE TABLE seat (id int PRIMARY KEY, n bigint); CREATE VIEW seats AS TABLE seat;
			CREATE FUNCTION size(t text) RETURNS bigint LANGUAGE plpgsql AS $$ DECLARE n bigint; BEGIN
				EXECUTE 'SELECT count(*) FROM ' || t INTO n; RETURN n; END $$;
			CREATE FUNCTION size_before() RETURNS bigint STABLE LANGUAGE sql AS 'SELECT count(*) FROM seat';
			CREATE FUNCTION ids() RETURNS TABLE (id int) LANGUAGE sql AS 'SELECT id FROM seat'`)
		s.exec("INSERT INTO seat VALUES (1, 0), (2, 0), (3, 0)")
		const jobs = "job j ON j.id = seat.id "
		for merge, want := range map[string]string{
			jobs + "WHEN MATCHED AND size('seat') > 2 THEN DELETE":                                                "0A000",
			jobs + "WHEN MATCHED AND size('seats') > 2 THEN UPDATE SET n = 1":                                     "0A000",
			jobs + "WHEN MATCHED THEN DELETE WHEN NOT MATCHED AND size('seat') < 5 THEN INSERT VALUES (j.id)":     "0A000",
			"(SELECT id, size('seat') AS n FROM job) j ON j.id = seat.id WHEN MATCHED THEN UPDATE SET n = j.n":    "0A000",
			jobs + "WHEN NOT MATCHED AND size('seat') < 5 THEN INSERT VALUES (j.id, 0)":                           "5 0",
			jobs + "WHEN NOT MATCHED AND j.id < 6 THEN INSERT VALUES (j.id, size('seat'))":                        "5 7",
			jobs + "WHEN MATCHED AND size('kind') = 1 THEN UPDATE SET n = size('seat')":                           "3 9",
			jobs + "WHEN MATCHED AND size_before() > 2 THEN DELETE":                                               "0 0",
			"ids() j ON j.id = seat.id WHEN MATCHED THEN UPDATE SET n = 1":                                        "3 3",
			"(VALUES (1)) j (id) ON j.id = seat.id WHEN MATCHED AND size('seat') + size('seats') > 2 THEN DELETE": "2 0",
		} {
			s.want("BEGIN; MERGE INTO seat USING "+merge+"; SELECT count(*), coalesce(sum(n), 0) FROM seat", want)
			s.exec("ROLLBACK")
		}
	})
}
