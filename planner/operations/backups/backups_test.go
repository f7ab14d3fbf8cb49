package backups

import (
	"context"
	"errors"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// populate gives every slice, map and pointer under v one element. It calls leaf for each value, and does not descend
// into a value for which leaf returns true.
func populate(v reflect.Value, path string, leaf func(reflect.Value, string) bool) {
	if leaf(v, path) {
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		populate(v.Elem(), path, leaf)
	case reflect.Slice:
		if v.Len() == 0 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		}
		populate(v.Index(0), path, leaf)
	case reflect.Map:
		key, value := reflect.Zero(v.Type().Key()), reflect.New(v.Type().Elem()).Elem()
		if v.Len() > 0 {
			key = v.MapKeys()[0]
			value.Set(v.MapIndex(key))
		}
		populate(value, path, leaf)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Name != "NewSequence" { // only a request has NewSequence
				populate(v.Field(i), path+"."+f.Name, leaf)
			}
		}
	}
}

// TestRenumberingIsComplete fails if a descriptor has an OID, a type or an expression that a restore leaves unchanged.
func TestRenumberingIsComplete(t *testing.T) {
	const old, reserved = 20000, 30000
	enum := func(n uint32) datum.Type { return datum.Type{OID: datum.EnumOID(n), Mod: -1} }
	encoded := func(n uint32) []byte {
		array, _ := enum(n).Array()
		return expr.Append(nil, expr.NewConst(datum.NewArray(enum(n), []datum.Datum{datum.NewEnum(1, "a")}), array))
	}
	wanted := func(v reflect.Value, path string, n uint32) (any, bool) {
		switch v.Interface().(type) {
		case object.OID, object.TableID, object.RoleID:
			if filepath.Ext(path) == ".Type" {
				n = enum(n).OID
			}
			return reflect.ValueOf(n).Convert(v.Type()).Interface(), path != "image.Tables.Database" // see target.assignDatabases
		case datum.Type:
			return enum(n), filepath.Ext(path[:len(path)-len(".Type")]) != ".Sequence" // a sequence has an integer type
		case []byte:
			return encoded(n), strings.HasSuffix(path, "Expr")
		}
		return nil, false
	}
	img := new(image)
	populate(reflect.ValueOf(img), "image", func(v reflect.Value, path string) bool {
		value, ok := wanted(v, path, old)
		if ok {
			v.Set(reflect.ValueOf(value))
		}
		return ok
	})
	n := renumbering{oids: make(expr.OIDMap)}
	n.define(old, reserved)
	n.define(object.OID(enum(old).OID), reserved)
	if err := n.apply(img); err != nil {
		t.Fatal(err)
	}
	populate(reflect.ValueOf(img), "image", func(v reflect.Value, path string) bool {
		want, ok := wanted(v, path, reserved)
		if ok && !reflect.DeepEqual(v.Interface(), want) {
			t.Errorf("%s is %v, want %v", path, v.Interface(), want)
		}
		return ok
	})
}

func TestImageOmitsUnfinishedWork(t *testing.T) {
	snap := &catalog.Snapshot{Schemas: catalog.NewSchemaSet(append(catalog.SystemSchemas(),
		catalog.Schema{ID: 20000, Name: "pg_temp_1"}, catalog.Schema{ID: 20001, Name: "staged", Database: 20002})...)}
	snap.SetTables(map[object.TableID]*catalog.Table{1: {ID: 1, OID: 20010, Schema: 20000}, 2: {ID: 2, OID: 20011, Schema: 20001}})
	if HasTables(snap) {
		t.Error("temporary and staged tables count as tables")
	}
	snap.SetTables(map[object.TableID]*catalog.Table{
		1: {ID: 1, OID: 20010, Schema: 20000}, 2: {ID: 2, OID: 20011, Schema: 20001},
		3: {ID: 3, OID: 20012, Schema: catalog.PublicSchema, Indexes: []catalog.Index{{Name: "built"}, {Building: true}},
			ForeignKeys: []catalog.ForeignKey{{Building: true}, {Name: "validating", Building: true, NotValid: true}}},
	})
	img := newImage(snap, "postgres")
	if len(img.Schemas) != 1 || len(img.Tables) != 1 {
		t.Fatalf("the image has the schemas %v and %d tables, want only public and its table", img.Schemas, len(img.Tables))
	}
	if got := img.Tables[0]; !reflect.DeepEqual(got.Indexes, []catalog.Index{{Name: "built"}}) ||
		!reflect.DeepEqual(got.ForeignKeys, []catalog.ForeignKey{{Name: "validating", NotValid: true}}) {
		t.Errorf("the table has the indexes %+v and the foreign keys %+v", got.Indexes, got.ForeignKeys)
	}
}

// store returns a backup with one file, named "file", that write fills.
func store(t *testing.T, write func(*backup.Writer) error) *backup.Reader {
	t.Helper()
	dest, _, err := openDestination("file://" + t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(dest.Close)
	w, err := dest.Create(t.Context(), backup.Source{}, time.Now)
	if err != nil {
		t.Fatal(err)
	}
	err = write(w)
	_, commitErr := w.Commit(t.Context(), nil)
	r, openErr := dest.Backup(t.Context(), "")
	if err := errors.Join(err, commitErr, openErr); err != nil {
		t.Fatal(err)
	}
	return r
}

func twoRecords(w *backup.Writer) error {
	out, ctx := recordWriter{backup: w, name: "file"}, context.Background()
	return errors.Join(out.write(ctx, 1, []byte("one")), out.write(ctx, 300, nil), out.close())
}

func TestRecordCountIsChecked(t *testing.T) {
	r := store(t, twoRecords)
	for count, want := range map[int64]error{1: backup.ErrDamaged, 2: nil, 3: backup.ErrDamaged} {
		var partitions []object.PartitionID
		err := readRecords(t.Context(), r, "file", count, nil, func(p object.PartitionID, _ []byte) error {
			partitions = append(partitions, p)
			return nil
		})
		if !errors.Is(err, want) || want == nil && !slices.Equal(partitions, []object.PartitionID{1, 300}) {
			t.Errorf("reading %d records gave %v and %v, want the error %v", count, partitions, err, want)
		}
	}
}
