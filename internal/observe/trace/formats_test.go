package trace

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/format/formattest"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "trace")
	g.Constants("trace version", formattest.Names{"version": MinVersion, "version with index entries": Version})
	g.Constants("kinds of access in a trace", formattest.Names{
		"read": Read.String(), "create": Create.String(), "update": Update.String(), "delete": Delete.String(),
	})
	formattest.JSON[Line](g, "trace line")
}

func TestNewerVersionIsReportedBeforeUnknownFields(t *testing.T) {
	_, err := NewReader(strings.NewReader(`{"trace":{"version":99,"unknown":true}}` + "\n")).Next()
	if want := fmt.Sprintf("version 99 is newer than this program, which knows %d", Version); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
