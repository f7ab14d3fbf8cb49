package state

import (
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

func TestFeedReportsMissedUpdates(t *testing.T) {
	f := newUpdateFeed()
	for i := range feedLength + 10 {
		f.publish([]LocationUpdate{{Location: object.Location{Version: object.LocationVersion(i)}}})
	}
	got, next, missed := f.Since(5, 3, nil)
	if !missed || next != 13 || len(got) != 3 || got[0].Location.Version != 10 {
		t.Errorf("from 5: %v, next %d, missed %v", got, next, missed)
	}
	got, next, missed = f.Since(f.Position()-1, 3, nil)
	if missed || len(got) != 1 || next != f.Position() {
		t.Errorf("the last: %v, next %d, missed %v", got, next, missed)
	}
}
