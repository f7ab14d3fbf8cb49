package harness

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// CheckGroupSizes returns an error unless the sizes in ssmr.groups add up to the rows and bytes of the tables that have placement
// groups. Writes and moves that are in flight may cause a difference.
func CheckGroupSizes(ctx context.Context, conn *pgx.Conn) error {
	const tables = `SELECT format('%I.%I', schema, name), bytes FROM ssmr.tables
		WHERE options ?| '{placement.group,placement.follow}' AND NOT options ? 'awaited_key'
			OR schema IN (SELECT schema FROM ssmr.groups WHERE name = 'schema' AND key = schema)`
	rows, err := conn.Query(ctx, tables)
	if err != nil {
		return err
	}
	var name, count string
	var bytes, wantBytes int64
	_, err = pgx.ForEachRow(rows, []any{&name, &bytes}, func() error {
		count += " + (SELECT count(*) FROM ONLY " + name + ")"
		wantBytes += bytes
		return nil
	})
	if err != nil {
		return err
	}
	var objects, wantObjects int64
	err = conn.QueryRow(ctx, "SELECT coalesce(sum(objects), 0)::int8, coalesce(sum(bytes), 0)::int8, 0"+count+" FROM ssmr.groups").Scan(&objects, &bytes, &wantObjects)
	if err == nil && (objects != wantObjects || bytes != wantBytes) {
		err = fmt.Errorf("ssmr.groups has %d rows and %d bytes, but the tables have %d and %d", objects, bytes, wantObjects, wantBytes)
	}
	return err
}
