package privilege

import (
	"testing"

	"github.com/ssmr/ssmr/internal/format/formattest"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "privilege")
	formattest.JSON[ACLItem](g, "privilege item")
	g.Constants("privileges", formattest.Names{
		"insert": Insert, "select": Select, "update": Update, "delete": Delete, "truncate": Truncate,
		"references": References, "trigger": Trigger, "execute": Execute, "usage": Usage, "create": Create,
		"temporary": Temporary, "connect": Connect, "set parameter": SetParameter, "alter system": AlterSystem,
		"move": Move,
	})
}
