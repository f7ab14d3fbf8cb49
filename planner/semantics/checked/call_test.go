package checked

import (
	"reflect"
	"testing"
)

func FuzzDecodeCall(f *testing.F) {
	f.Add(Call{Args: Row{{}, {Fields: Row{{OID: 16384}}}}, Returns: Domain{OID: 16386, Array: true}}.Encode())
	f.Fuzz(func(t *testing.T, encoded string) {
		want := DecodeCall(encoded)
		if got := DecodeCall(want.Encode()); got.Encode() != want.Encode() || !reflect.DeepEqual(got.Args, want.Args) {
			t.Errorf("%+v was decoded as %+v", want, got)
		}
	})
}

func TestNestedRecordsStaySmall(t *testing.T) {
	d := Domain{OID: 16384}
	for range 100 {
		d = Row{d, d}.Record()
		if n := d.size(); n > maxNestedFields+2 {
			t.Fatalf("a record of two fields has %d domains", n)
		}
	}
}
