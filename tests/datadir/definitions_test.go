package datadir

import (
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// Version 13 stored definitions as they were typed. They work before the upgrade is finalized, and are converted afterwards.
func TestDefinitionsAreConverted(t *testing.T) {
	node := start(t, extract(t, "testdata/definitions-13.tar.gz"))
	check(t, node, "testdata/unconverted", 13, false)

	conn := connect(t, node)
	mustExec(t, conn, "ALTER CLUSTER FINALIZE UPGRADE")
	mustExec(t, conn, "SET search_path = other")
	const want = "public.mood\npublic.moodz\nnextval('public.item_n_seq'::regclass)\n1\n"
	poll.Equal(t, "no definition depends on the search path", want, func() (string, error) {
		const probes = `BEGIN; SELECT type FROM public.watched; SELECT public.store(9, 'z');
			SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adnum = 4;
			SET LOCAL ROLE reader; SELECT count(*) FROM public.report;
			ROLLBACK;`
		return run(t, conn, probes), nil
	})
	check(t, node, "testdata/converted", 13, false)
}
