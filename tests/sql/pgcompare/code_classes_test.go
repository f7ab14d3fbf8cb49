//go:build integration

package pgcompare

import (
	goast "go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// uncrossedStatements lists the statements and ALTER TABLE actions that codeOperations lacks, by reason.
var uncrossedStatements = map[string]string{
	"changes only the catalog": `
		CreateCollation DropCollation AlterCollation Comment DropDatabase AlterDatabase CreateExtension UpdateExtension MoveExtension
		Grant AlterDefaults DropIndex AlterIndex ReassignOwned CreatePublication AlterPublication DropPublication
		CreateRole AlterRole AlterSettings DropRole GrantRole CreateRoutine AlterRoutine CreateAggregate CreateOperator
		AlterOperator DropOperator CreateRowSecurityPolicy AlterRowSecurityPolicy DropRowSecurityPolicy CreateSequence
		AlterSequence DropSequence CreateTrigger RenameTrigger DropTrigger CreateEnum CreateDomain CreateComposite
		SetOwner SetReplicaIdentity SetRowSecurity RenameColumn RenameTable RenameConstraint AlterConstraint SetStorage
		SetInherit SetTriggers CreateStatistics AlterStatistics DropStatistics`,
	"may drop columns like DROP DOMAIN ... CASCADE":     "DropExtension DropSchema DropOwned DropRoutine",
	"may rewrite tables like ALTER TABLE ... SET":       "AlterSchema SetSchema AlterPlacementGroup ApplyPlacementAdvice",
	"copies rows as they are stored":                    "Backup CreateDatabase MoveDatabase",
	"runs no code, except in TestRestoreGroupFunctions": "Restore",
	"manages the cluster or its placement": `
		CancelJob AlterCluster FinalizeUpgrade AlterNode AlterPartition CreatePlacementPolicy AlterPlacementPolicy DropPlacementPolicy
		ShowPlacementAdvice ShowPlacementHistory`,
	"controls the session or its transaction": `
		Set Show SetTransaction Begin Rollback Savepoint Release RollbackTo Discard Channel LockTable`,
	"fires deferred triggers, which observe does after each operation": "SetConstraints Commit",
	"is a part of REINDEX":                    "RebuildIndexes",
	"finds its rows like SELECT":              "Move LimitGroups",
	"runs its elements as the schema's owner": "CreateSchema",
	"does nothing or fails":                   "Checkpoint DropAbsent Unsupported UnsupportedAction",
}

// TestStatementsAreClassified fails for a new statement until TestRolesOfStoredCode runs it or has a reason not to.
func TestStatementsAreClassified(t *testing.T) {
	classified := crossedStatements(t)
	declared := declaredStatements(t)
	for reason, names := range uncrossedStatements {
		for name := range strings.FieldsSeq(names) {
			if classified[name] || !slices.Contains(declared, name) {
				t.Errorf("ast.%s (%s) is classified twice or does not exist", name, reason)
			}
			classified[name] = true
		}
	}
	for _, name := range declared {
		if !classified[name] {
			t.Errorf("ast.%s is not classified: add it to codeOperations if it can run user code, or else to uncrossedStatements", name)
		}
	}
}

// crossedStatements returns the names of the node types in codeOperations.
func crossedStatements(t *testing.T) map[string]bool {
	names := make(map[string]bool)
	body := regexp.MustCompile(`\$\$.*\$\$`)
	for _, op := range codeOperations {
		for sql := range strings.SplitSeq(body.ReplaceAllString(own.Replace(op.sql), "''"), ";") {
			tree, err := dialect.Parse(t.Context(), sql)
			if err != nil {
				t.Fatalf("%s: %v", sql, err)
			}
			names[reflect.TypeOf(tree).Elem().Name()] = true
			if alter, ok := tree.(*ast.AlterTable); ok {
				for _, action := range alter.Actions {
					names[reflect.TypeOf(action).Elem().Name()] = true
				}
			}
		}
	}
	return names
}

// declaredStatements returns the names of the types that implement ast.Statement or ast.AlterAction.
func declaredStatements(t *testing.T) (names []string) {
	for _, path := range scripts(t, "../../../planner/syntax/ast/*.go") {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			if f, ok := decl.(*goast.FuncDecl); ok && f.Recv != nil && (f.Name.Name == "class" || f.Name.Name == "alterAction") {
				names = append(names, strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*"))
			}
		}
	}
	return names
}

// neverRun marks a field whose content is not executed.
const neverRun = ""

// codeFields maps each catalog field that may hold user code to one of the codePlaces that fills it.
var codeFields = map[string]string{
	"Aggregate.Combine":       neverRun,
	"Aggregate.Final":         "final function",
	"Aggregate.Transition":    "aggregate",
	"BoundValue.Const":        neverRun,
	"Column.Default":          "default",
	"Column.Generated":        "generated column",
	"Column.Missing":          neverRun,
	"ColumnDomain.Checks":     "domain check",
	"Comment.Text":            neverRun,
	"Domain.Checks":           "cast",
	"Domain.Default":          "domain default",
	"Index.Where":             "index predicate",
	"Index.WhereColumn":       neverRun,
	"IndexKey.Value":          "index key",
	"Operator.Function":       "operator",
	"Routine.Source":          "before row",
	"RoutineArg.DefaultExpr":  "argument default",
	"RowSecurityPolicy.Check": "policy check",
	"RowSecurityPolicy.Using": "policy",
	"SlotRequest.Source":      neverRun,
	"SlotSplit.Source":        neverRun,
	"StandardBody.Statements": "definer",
	"Table.Checks":            "check",
	"Table.View":              "view",
	"Trigger.Function":        "before row",
	"Trigger.When":            "before when",
}

// A catalog field may hold user code if it has one of the codeTypes, or a basic type and a name that matches codeName.
var (
	codeTypes = []reflect.Type{
		reflect.TypeFor[[]byte](), reflect.TypeFor[catalog.StoredExpr](), reflect.TypeFor[catalog.DefaultExpr](),
		reflect.TypeFor[catalog.CheckConstraint](), reflect.TypeFor[catalog.FunctionRef](), reflect.TypeFor[catalog.View](),
	}
	codeName = regexp.MustCompile(`Func|Routine|Proc|Handler|Expr|Source|Body|Query|Text|SQL|Filter|Where|Cond`)
)

// TestPlacesForCodeAreClassified fails for a new catalog field that may hold user code, until codeFields lists it.
func TestPlacesForCodeAreClassified(t *testing.T) {
	found := make(map[string]bool)
	seen := make(map[reflect.Type]bool)
	var visit func(owner, field string, typ reflect.Type)
	visit = func(owner, field string, typ reflect.Type) {
		switch kind := typ.Kind(); {
		case slices.Contains(codeTypes, typ):
			found[owner+"."+field] = true
		case kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Array || kind == reflect.Map:
			visit(owner, field, typ.Elem())
		case kind == reflect.Struct && !seen[typ]:
			seen[typ] = true
			for i := range typ.NumField() {
				visit(typ.Name(), typ.Field(i).Name, typ.Field(i).Type)
			}
		case kind != reflect.Struct && kind != reflect.Bool && codeName.MatchString(field):
			found[owner+"."+field] = true
		}
	}
	visit("", "", reflect.TypeFor[catalog.Snapshot]())
	for field := range found {
		if _, ok := codeFields[field]; !ok {
			t.Errorf("catalog.%s is not classified: add it to codeFields, and to codePlaces if it holds user code", field)
		}
	}
	for field, place := range codeFields {
		if !found[field] {
			t.Errorf("codeFields has the unknown field %s", field)
		}
		if place != neverRun && !slices.ContainsFunc(codePlaces, func(p codePlace) bool { return p.name == place }) {
			t.Errorf("codeFields maps %s to the unknown place %q", field, place)
		}
	}
}
