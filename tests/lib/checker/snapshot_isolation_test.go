package checker

import "testing"

func TestSnapshotIsolation(t *testing.T) {
	for _, test := range []struct {
		name, want string
		history    *History
	}{
		{"write skew", "", history(
			tx(0, 10, ls("x"), ap("y", 11)), tx(0, 10, ls("y"), ap("x", 1)), tx(20, 30, ls("x", 1), ls("y", 11)))},
		{"write skew that is never read", "", history(tx(0, 10, ls("x"), ap("y", 11)), tx(0, 10, ls("y"), ap("x", 1)))},
		{"read-only anomaly", "", history(
			tx(0, 10, ls("x"), ls("y"), ap("x", 1)), tx(1, 2, ap("y", 11)), tx(3, 4, ls("x"), ls("y", 11)))},
		{"own appends that are partly read", "", history(tx(0, 10, ap("x", 1), ls("x", 1), ap("x", 2)))},
		{"dirty write", "G0", history(
			tx(0, 10, ap("x", 1), ap("y", 11)), tx(0, 10, ap("x", 2), ap("y", 12)), tx(20, 30, ls("x", 1, 2), ls("y", 12, 11)))},
		{"circular information", "G1c", history(tx(0, 10, ap("x", 1), ls("y", 11)), tx(0, 10, ap("y", 11), ls("x", 1)))},
		{"a read that cannot be repeated", "internal", history(tx(0, 10, ls("x"), ls("x", 1)), tx(0, 10, ap("x", 1)))},
		{"read skew", "G-single", history(tx(0, 10, ap("x", 1), ap("y", 11)), tx(0, 10, ls("x", 1), ls("y")))},
		{"lost update", "lost update", history(
			tx(0, 10, ls("x"), ap("x", 1)), tx(0, 10, ls("x"), ap("x", 2)), tx(20, 30, ls("x", 1, 2)))},
		{"the second updater commits", "G-single", history(
			tx(0, 10, ap("x", 1), ap("y", 11)), tx(0, 10, ls("y"), ap("x", 2)), tx(20, 30, ls("x", 1, 2)))},
		{"long fork", "G2", history(
			tx(0, 10, ap("x", 1)), tx(0, 10, ap("y", 11)), tx(0, 10, ls("x", 1), ls("y")), tx(0, 10, ls("x"), ls("y", 11)))},
		{"stale snapshot", "G-single", history(tx(0, 10, ap("x", 1)), tx(20, 30, ls("x")))},
	} {
		t.Run(test.name, func(t *testing.T) {
			report := Check(test.history, Options{Level: SnapshotIsolation})
			if test.want == "" && !report.OK() || test.want != "" && !report.Has(test.want) {
				t.Errorf("want %q:\n%s", test.want, report)
			}
		})
	}
}
