package define

import (
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Statement binds a DDL statement and returns its plan. Any other statement is bound as by bind.Statement.
func Statement(ctx context.Context, stmt ast.Statement, c bind.Config) (*plan.Plan, error) {
	b := &binder{Binder: bind.New(ctx, c)}
	p, err := b.statement(ctx, stmt)
	if err == nil {
		err = b.checkSequencesExist()
	}
	if err == nil {
		b.renewReferencedSubtables(p)
	}
	return b.Finish(p, err)
}

// binder binds DDL statements. It uses the embedded bind.Binder to resolve names and to bind queries and
// expressions.
type binder struct {
	*bind.Binder
	namedSequences []*ast.Literal          // sequence names used in the statement's defaults
	newSequences   []*catalog.Definition   // sequences created for serial and identity columns
	dropping       map[object.TableID]bool // the tables that a DROP statement removes
	referenced     []*catalog.Table        // the tables that new foreign keys reference
}

// actor returns the role that executes the statement.
func (b *binder) actor() *catalog.Actor { return b.Config.Catalog.Actor(b.Config.Role) }

func (b *binder) statement(ctx context.Context, stmt ast.Statement) (*plan.Plan, error) {
	switch s := stmt.(type) {
	case *ast.CreateTable:
		return b.createTable(ctx, s)
	case *ast.CreateView:
		return b.createView(ctx, s)
	case *ast.CreateTableAs:
		return b.createTableAs(ctx, s)
	case *ast.RefreshView:
		return b.refreshView(s)
	case *ast.DropTable:
		return b.dropTable(s)
	case *ast.Truncate:
		return b.truncate(s)
	case *ast.AlterTable:
		return b.alterTable(ctx, s)
	case *ast.CreateIndex:
		return b.createIndex(ctx, s)
	case *ast.RebuildIndexes:
		return b.rebuildIndexes(ctx, s)
	case *ast.DropIndex:
		return b.dropIndex(ctx, s)
	case *ast.AlterIndex:
		return b.alterIndex(ctx, s)
	case *ast.CreateDatabase:
		return b.createDatabase(s)
	case *ast.AlterDatabase:
		return b.alterDatabase(s)
	case *ast.DropAbsent:
		notice := skipNotice("%s does not exist", strings.ToLower(s.Kind))
		return &plan.Plan{Tag: "DROP " + s.Kind, Root: &plan.ChangeDefinitions{Notices: []plan.Notice{notice}}}, nil
	case *ast.DropDatabase:
		return b.dropDatabase(s)
	case *ast.CreateSchema:
		return b.createSchema(ctx, s)
	case *ast.DropSchema:
		return b.dropSchema(s)
	case *ast.AlterSchema:
		return b.alterSchema(ctx, s)
	case *ast.ReassignOwned:
		return b.reassignOwned(s)
	case *ast.DropOwned:
		return b.dropOwned(s)
	case *ast.CreateExtension:
		return b.createExtension(s)
	case *ast.MoveExtension:
		return b.moveExtension(s)
	case *ast.UpdateExtension:
		return b.updateExtension(s)
	case *ast.DropExtension:
		return b.dropExtension(s)
	case *ast.CreateEnum:
		return b.createEnum(s)
	case *ast.CreateComposite:
		return b.createComposite(s)
	case *ast.CreateCollation:
		return b.createCollation(s)
	case *ast.AlterCollation:
		return b.alterCollation(s)
	case *ast.DropCollation:
		return b.dropCollation(s)
	case *ast.CreateStatistics:
		return b.createStatistics(s)
	case *ast.AlterStatistics:
		return b.alterStatistics(s)
	case *ast.DropStatistics:
		return b.dropStatistics(s)
	case *ast.CreatePublication:
		return b.createPublication(s)
	case *ast.AlterPublication:
		return b.alterPublication(s)
	case *ast.DropPublication:
		return b.dropPublication(s)
	case *ast.CreateDomain:
		return b.createDomain(s)
	case *ast.AlterDomain:
		return b.alterDomain(s)
	case *ast.AlterType:
		return b.alterType(s)
	case *ast.DropType:
		return b.dropType(s)
	case *ast.CreateRoutine:
		return b.createRoutine(s)
	case *ast.AlterRoutine:
		return b.alterRoutine(s)
	case *ast.DropRoutine:
		return b.dropRoutine(s)
	case *ast.CreateAggregate:
		return b.createAggregate(s)
	case *ast.CreateOperator:
		return b.createOperator(s)
	case *ast.AlterOperator:
		return b.alterOperator(s)
	case *ast.DropOperator:
		return b.dropOperator(s)
	case *ast.Comment:
		return b.comment(s)
	case *ast.CreateSequence:
		return b.createSequence(s)
	case *ast.DropSequence:
		return b.dropSequence(s)
	case *ast.AlterSequence:
		return b.alterSequence(s)
	case *ast.CreatePlacementPolicy:
		return b.createPolicy(s)
	case *ast.AlterPlacementPolicy:
		return b.alterPolicy(s)
	case *ast.Explain:
		if alter, ok := s.Statement.(*ast.AlterPlacementPolicy); ok {
			return b.explainAlterPolicy(s, alter)
		}
	case *ast.AlterPlacementGroup:
		return b.alterPlacementGroup(ctx, s)
	case *ast.LimitGroups:
		return b.limitGroups(s)
	case *ast.DropPlacementPolicy:
		return b.dropPolicy(s)
	case *ast.CreateRowSecurityPolicy:
		return b.createRowPolicy(ctx, s)
	case *ast.AlterRowSecurityPolicy:
		return b.alterRowPolicy(ctx, s)
	case *ast.DropRowSecurityPolicy:
		return b.dropRowPolicy(ctx, s)
	case *ast.CreateTrigger:
		return b.createTrigger(ctx, s)
	case *ast.RenameTrigger:
		return b.renameTrigger(ctx, s)
	case *ast.DropTrigger:
		return b.dropTrigger(ctx, s)
	case *ast.CreateRole:
		return b.createRole(s)
	case *ast.AlterSettings:
		return b.alterSettings(s)
	case *ast.AlterRole:
		return b.alterRole(s)
	case *ast.DropRole:
		return b.dropRole(s)
	case *ast.GrantRole:
		return b.grantRole(s)
	case *ast.Grant:
		return b.grant(s)
	case *ast.AlterDefaults:
		return b.alterDefaultPrivileges(s)
	case *ast.AlterPartition:
		return b.alterPartition(s)
	}
	return b.Statement(ctx, stmt)
}
