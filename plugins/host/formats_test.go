package host

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/plugins/placement"
	"github.com/ssmr/ssmr/plugins/placement/placementpb"
)

// protocolLines describes everything that a built plugin depends on, one line for each element.
func protocolLines() []string {
	lines := []string{
		fmt.Sprintf("handshake %d %s=%s", placement.Handshake.ProtocolVersion, placement.Handshake.MagicCookieKey, placement.Handshake.MagicCookieValue),
		"plugin " + placement.ServiceName,
	}
	file := placementpb.File_placement_proto
	for i := range file.Services().Len() {
		methods := file.Services().Get(i).Methods()
		for k := range methods.Len() {
			m := methods.Get(k)
			lines = append(lines, fmt.Sprintf("rpc %s(%s) %s streams=%t,%t",
				m.FullName(), m.Input().Name(), m.Output().Name(), m.IsStreamingClient(), m.IsStreamingServer()))
		}
	}
	addEnums := func(enums protoreflect.EnumDescriptors) {
		for i := range enums.Len() {
			for k := range enums.Get(i).Values().Len() {
				v := enums.Get(i).Values().Get(k)
				lines = append(lines, fmt.Sprintf("enum value %s = %d", v.FullName(), v.Number()))
			}
		}
	}
	addEnums(file.Enums())
	eachMessage(file.Messages(), func(m protoreflect.MessageDescriptor) {
		addEnums(m.Enums())
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			kind := f.Kind().String()
			if f.Message() != nil {
				kind = string(f.Message().Name())
			}
			lines = append(lines, fmt.Sprintf("field %s = %d %s %s", f.FullName(), f.Number(), f.Cardinality(), kind))
		}
	})
	return lines
}

func eachMessage(messages protoreflect.MessageDescriptors, visit func(protoreflect.MessageDescriptor)) {
	for i := range messages.Len() {
		visit(messages.Get(i))
		eachMessage(messages.Get(i).Messages(), visit)
	}
}

// The plugin protocol can only grow, whatever the format version: plugins that are already built must
// keep working. Updating therefore adds lines to the file and never removes one.
func TestFormatOfThePluginProtocol(t *testing.T) {
	const path = "testdata/protocol.txt"
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines := protocolLines()
	for line := range strings.Lines(string(text)) {
		if at := slices.Index(lines, strings.TrimSpace(line)); at >= 0 {
			lines = slices.Delete(lines, at, at+1)
		} else {
			t.Errorf("this part of the plugin protocol was changed or removed, which breaks existing plugins: %s", line)
		}
	}
	switch added := strings.Join(lines, "\n"); {
	case added == "" || t.Failed():
	case formattest.Updating():
		if err := os.WriteFile(path, append(text, added+"\n"...), 0o644); err != nil {
			t.Error(err)
		}
	default:
		t.Errorf("%s lacks these additions; run \"make formats\":\n%s", path, added)
	}
}
