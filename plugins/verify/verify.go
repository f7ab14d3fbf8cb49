package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/placement"
)

// Config selects the plugin to verify and the table to test it with.
type Config struct {
	// Program is the path of the plugin executable. Required.
	Program string
	// Options are the policy-wide options (CREATE PLACEMENT POLICY ... WITH). Table is the table to test with, and
	// TableOptions are its options (CREATE TABLE ... WITH). The zero Table selects a default with the key id and
	// the columns country, tenant and amount. That table is grouped by tenant if the policy needs placement groups
	// or rebalances them.
	Options      map[string]string
	Table        placement.Table
	TableOptions map[string]string
	PlainText    bool     // see host.Spec
	Env          []string // see host.Config
	// Deadline is the time limit of a plugin call. Default: 50 ms.
	Deadline time.Duration
	Logger   *slog.Logger // receives plugin output; nil discards it
}

// Check is the result of one check.
type Check struct {
	Section string // heading under which the check is printed
	Name    string
	OK      bool
	Detail  string
	// Consequence explains how a failure of this check would affect a database. It is empty if that is obvious.
	Consequence string
	// Duplicate is true if the plugin hit the same panic as in an earlier check, so that both count as one bug.
	Duplicate bool
}

// Report holds the results of all checks.
type Report struct {
	Policy, Version, SHA256 string
	Table                   string // description of the table that was used
	Checks                  []Check
}

// OK reports whether at least one check ran and all checks passed.
func (r *Report) OK() bool {
	return len(r.Checks) > 0 && !slices.ContainsFunc(r.Checks, func(c Check) bool { return !c.OK })
}

// Print writes the report in human-readable form.
func (r *Report) Print(w io.Writer) {
	if r.Policy != "" {
		fmt.Fprintf(w, "policy %s, version %s\nsha256 %s\n", r.Policy, r.Version, r.SHA256)
	}
	fmt.Fprintf(w, "tested with %s\n", r.Table)
	failed, known, group := 0, 0, ""
	for _, c := range r.Checks {
		if c.Section != group {
			group = c.Section
			fmt.Fprintf(w, "\n%s\n", group)
		}
		mark := "ok  "
		switch {
		case c.Duplicate:
			mark = "same"
			known++
		case !c.OK:
			mark = "FAIL"
			failed++
		}
		fmt.Fprintln(w, strings.TrimRight(fmt.Sprintf("  %s  %-40s %s", mark, c.Name, c.Detail), " "))
		if !c.OK && !c.Duplicate && c.Consequence != "" {
			fmt.Fprintf(w, "        %s\n", c.Consequence)
		}
	}
	switch failed {
	case 0:
		fmt.Fprintf(w, "\nall %d checks passed\n", len(r.Checks))
	default:
		fmt.Fprintf(w, "\n%d of %d checks failed\n", failed, len(r.Checks))
	}
	if known > 0 {
		fmt.Fprintf(w, "%d more hit a panic that is reported above\n", known)
	}
}

// verifier runs the checks against one plugin and collects the report.
type verifier struct {
	cfg             Config
	ownTable        bool // the user has described the table
	host            *host.Host
	spec            host.Spec
	plugin          *host.Plugin
	relocateColumns []string // columns whose update triggers Replace
	reads           []int    // indexes of the columns that the policy reads; nil means all
	objectwise      bool     // the policy declares placement.Objectwise
	rebalances      bool     // the policy implements placement.Rebalancer
	section         string   // heading for the checks that are now running
	panics          *panicLog
	late            host.ProcessID // the last process that failed a check by timing out
	report          Report
}

// Run verifies the plugin. It returns an error only if the checks could not be run; failed checks appear in the
// report.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	if cfg.Program == "" {
		return nil, errors.New("a plugin executable is required")
	}
	path, err := filepath.Abs(cfg.Program)
	if err != nil {
		return nil, err
	}
	if cfg.Deadline == 0 {
		cfg.Deadline = 50 * time.Millisecond
	}
	ownTable := cfg.Table.Name != ""
	if err := cfg.resolveTable(); err != nil {
		return nil, err
	}
	sockets, err := os.MkdirTemp("", "ssmr-verify-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(sockets)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	seen := &panicLog{}
	h, err := host.New(host.Config{
		Dir: filepath.Dir(path), SocketDir: sockets, Env: cfg.Env, CallTimeout: cfg.Deadline, Logger: slog.New(panicHandler{cfg.Logger.Handler(), seen}),
		Backoff: 10 * time.Millisecond, MaxBackoff: time.Second, HealthInterval: 200 * time.Millisecond,
	})
	if err != nil {
		return nil, err
	}
	defer h.Close()
	t := &verifier{cfg: cfg, ownTable: ownTable, host: h, panics: seen, spec: host.Spec{
		Name: strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)), Program: filepath.Base(path), Options: cfg.Options, PlainText: cfg.PlainText,
	}}
	t.run(ctx)
	t.report.Table = describe(t.cfg.Table, cfg.TableOptions)
	return &t.report, ctx.Err()
}

// describe returns a human-readable description of a table and its options.
func describe(table placement.Table, options map[string]string) string {
	columns := make([]string, len(table.Columns))
	for i, c := range table.Columns {
		columns[i] = c.Name + " " + c.Type
	}
	text := fmt.Sprintf("a table with the columns %s; its key is %s", strings.Join(columns, ", "), strings.Join(table.Key, ", "))
	if len(table.Group) > 0 {
		text += "; rows with the same " + strings.Join(table.Group, ", ") + " form a placement group"
	}
	for i, name := range slices.Sorted(maps.Keys(options)) {
		text += []string{"; with ", ", "}[min(i, 1)] + name + " = " + options[name]
	}
	return text
}

// Texts for Check.Consequence that several checks share.
const (
	wouldFallBack = "A database would place the statement's rows with the table's fallback policy and warn the client."
	wouldRestart  = "A database would restart the plugin and use the table's fallback policy in the meantime."
)

func (t *verifier) run(ctx context.Context) {
	t.section = "Startup"
	if !t.check("starts and reports name and version", "CREATE PLACEMENT POLICY fails.", func() (string, error) { return t.checkStart(ctx) }) {
		return
	}
	if !t.check("accepts the table's options", "CREATE TABLE fails.", func() (string, error) { return t.checkConfigure(ctx) }) {
		return
	}
	t.check("rejects an unknown option", "A misspelled option would go unnoticed.", func() (string, error) { return t.checkUnknownOption(ctx) })
	t.section = "Answers"
	if !t.check("places one object", wouldFallBack, func() (string, error) { return t.checkPlace(ctx, 1) }) && t.panics.any() {
		return // the remaining checks would panic too
	}
	t.check("places a batch of 1000 objects", wouldFallBack, func() (string, error) { return t.checkPlace(ctx, 1000) })
	t.check("handles closed partitions", wouldFallBack, func() (string, error) { return t.checkClosedPartitions(ctx) })
	t.check("meets the deadline", wouldFallBack, func() (string, error) { return t.checkDeadline(ctx) })
	t.check("handles concurrent calls", wouldFallBack, func() (string, error) { return t.checkConcurrentCalls(ctx) })
	t.check("is deterministic, if declared", "Nodes would place objects differently, because each runs its own process.", func() (string, error) { return t.checkDeterministic(ctx) })
	t.check("declares all columns that it reads", "The policy would see NULL in the columns that it does not declare.", func() (string, error) { return t.checkReadColumns(ctx) })
	t.check("is objectwise, if declared", "Cached placements would differ from the policy's own.", func() (string, error) { return t.checkObjectwise(ctx) })
	t.check("keeps its placements stable", "MOVE ... TO POLICY would move objects back and forth.", func() (string, error) { return t.checkStable(ctx) })
	t.check("relocates updated objects", "Updated objects would not be relocated.", func() (string, error) { return t.checkReplace(ctx) })
	t.check("rebalances placement groups", "Busy placement groups would not be moved.", func() (string, error) { return t.checkRebalance(ctx) })
	t.section = "Unusual input"
	for _, r := range unusualInputs(t.cfg.Table) {
		t.check(r.name, wouldRestart, func() (string, error) { return t.checkSurvives(ctx, r.batch) })
	}
	t.check("a table with an added column", wouldFallBack, func() (string, error) { return t.checkAlteredTable(ctx) })
	t.section = "Process failures"
	t.check("restarts after kill -9", "", func() (string, error) { return t.checkRestart(ctx, killSignal) })
	t.check("restarts after SIGSTOP", "", func() (string, error) { return t.checkRestart(ctx, stopSignal) })
	t.check("exits with the server", "The plugin could outlive a server that was killed.", func() (string, error) { return t.checkExitsWithServer(ctx) })
}

// check runs one check by calling try, adds the result to the report and returns whether the check passed. If the
// plugin crashed, it waits for the restart, so that the next check does not fail too.
func (t *verifier) check(name, consequence string, try func() (string, error)) bool {
	c := Check{Section: t.section, Name: name, Consequence: consequence}
	running := host.ProcessID(0)
	if t.plugin != nil {
		running = t.plugin.CurrentProcess()
	}
	detail, err := try()
	if isOutage(err) && t.late != 0 && (running == t.late || running == 0) {
		// The host restarts a plugin that times out repeatedly. That restart is not a failure of this check.
		t.awaitRestart(running)
		running = t.plugin.CurrentProcess()
		detail, err = try()
	}
	if errors.Is(err, host.ErrTimeout) {
		t.late = running
	}
	c.OK, c.Detail = err == nil, detail
	if err != nil {
		c.Detail = err.Error()
	}
	if t.plugin != nil && isOutage(err) {
		t.awaitRestart(running)
		if reason, known := t.panics.take(); reason != "" {
			c.Detail, c.Duplicate = reason, known
		}
	}
	t.report.Checks = append(t.report.Checks, c)
	return c.OK
}

func (t *verifier) checkStart(ctx context.Context) (string, error) {
	began := time.Now()
	p, err := t.host.Open(ctx, t.spec)
	if err != nil {
		return "", addFlagHint(err, "--option")
	}
	t.plugin = p
	s := p.Status()
	t.report.Policy, t.report.Version, t.report.SHA256 = s.Name, s.Version, s.SHA256
	if s.Name == "" || s.Version == "" {
		return "", errors.New("plugin reported an empty name or version")
	}
	return fmt.Sprintf("in %s", time.Since(began).Round(time.Millisecond)), nil
}

// addFlagHint extends an option error with the flag of "ssmr-server plugin verify" that sets the option.
func addFlagHint(err error, flag string) error {
	var wrong *placement.OptionError
	switch {
	case !errors.As(err, &wrong):
		return err
	case wrong.Option == catalog.GroupOption:
		return fmt.Errorf("%w; name the columns with --group", err)
	}
	return fmt.Errorf("%w; set it with %s %s=<value>", err, flag, wrong.Option)
}

func (t *verifier) checkConfigure(ctx context.Context) (string, error) {
	accepted, err := t.plugin.Configure(ctx, t.cfg.TableOptions, t.cfg.Table)
	if !t.ownTable && len(t.cfg.Table.Group) == 0 && (needsGroups(err) || err == nil && accepted.Rebalances) {
		if t.cfg.Table, err = withGroups(t.cfg.Table, defaultGroup, t.cfg.Table.Name); err == nil {
			return t.checkConfigure(ctx)
		}
	}
	if wrong, ok := errors.AsType[*placement.OptionError](err); ok && strings.Contains(wrong.Allowed, "column of the table") {
		return "", fmt.Errorf("%w, or describe the table with --columns", addFlagHint(err, "--table-option"))
	}
	if err != nil {
		return "", addFlagHint(err, "--table-option")
	}
	if t.reads, err = accepted.ReadColumnIndexes(&t.cfg.Table); err != nil {
		return "", err
	}
	t.relocateColumns, t.objectwise, t.rebalances = accepted.ReplaceColumns, accepted.Objectwise, accepted.Rebalances
	for _, c := range t.relocateColumns {
		if t.cfg.Table.Column(c) < 0 {
			return "", fmt.Errorf("ReplaceColumns names column %q, which does not exist in the table", c)
		}
	}
	var messages []string
	switch {
	case t.reads == nil:
	case len(t.reads) == 0:
		messages = append(messages, "reads no columns")
	default:
		messages = append(messages, "reads "+strings.Join(accepted.ReadColumns, ", "))
	}
	if len(t.relocateColumns) > 0 {
		messages = append(messages, "relocates after an update of "+strings.Join(t.relocateColumns, ", "))
	}
	if t.rebalances {
		messages = append(messages, "rebalances placement groups")
	}
	return strings.Join(messages, "; "), nil
}
