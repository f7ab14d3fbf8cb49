package planner

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/ssmr/ssmr/internal/advisory"
	"github.com/ssmr/ssmr/internal/auth"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/notify"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/internal/spill"
	"github.com/ssmr/ssmr/internal/turns"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/settings"
	"github.com/ssmr/ssmr/planner/usage"
)

// Config bounds what sessions may keep. Zero values mean the defaults.
type Config struct {
	// Version is ssmr's, for version().
	Version string
	// Database is what clients have to call the database; empty: what they like.
	Database string
	// Access are the rules by which the node lets clients in. They are only shown here.
	Access auth.Rules
	// Plans and PlanBytes bound the plans that the node keeps, by number and by about
	// what they take in memory. Defaults 4096 and 64 MiB.
	Plans     int
	PlanBytes int
	// Statements bounds what one session has prepared. Default 4096; beyond is 53400.
	Statements int
	// Portals bounds the portals of one session. Default 1024; beyond is 53400.
	Portals int
	// MaxWorkMem caps what work_mem gives a sort or group, in bytes, whatever a
	// session sets it to; 0: no cap.
	MaxWorkMem int64
	// Disk takes what statements cannot keep within work_mem; nil: they fail with 53200.
	Disk *spill.Store
	// Settings are the values that parameters begin with, in place of the
	// built-in ones.
	Settings map[string]string
	Logger   *slog.Logger // nil: discarded
	// Audit is told of changes of the schema and of roles; nil: nobody is.
	Audit *slog.Logger
	// Turns are what statements wait for that compute for long; nil: they do not.
	Turns *turns.Turns
}

func (c Config) withDefaults() (Config, error) {
	for _, f := range []struct {
		field *int
		value int
	}{{&c.Plans, 4096}, {&c.PlanBytes, 64 << 20}, {&c.Statements, 4096}, {&c.Portals, 1024}} {
		if *f.field < 0 {
			return c, errors.New("planner: a limit is negative")
		}
		if *f.field == 0 {
			*f.field = f.value
		}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Version == "" {
		c.Version = "development"
	}
	return c, nil
}

// capWorkMem bounds what a session has set work_mem to.
func (c Config) capWorkMem(bytes int64) int64 {
	if c.MaxWorkMem > 0 {
		return min(bytes, c.MaxWorkMem)
	}
	return bytes
}

// Dependencies are what sessions stand on.
type Dependencies struct {
	Executor *execute.Executor
	Catalog  execute.Catalog
	// Policies check placements of CREATE TABLE and ALTER TABLE.
	Policies bind.Policies
	Clock    execute.Clock // nil: the system's
	// Locks are the advisory ones; nil: they are refused.
	Locks *advisory.Locks
	// Channels are those of LISTEN and NOTIFY; nil: these are refused.
	Channels *notify.Channels
	// Peers are the sessions of all nodes; nil: those of this node are known, and get no signals.
	Peers Peers
}

// Backend opens sessions. It implements session.Backend.
type Backend struct {
	cfg    Config
	deps   Dependencies
	plans  *planCache
	logins logins

	activities activities
	usage      usage.Table
	snapshots  snapshots
	indexes    pgcatalog.Indexes
	databases  databaseViews
	sizes      knownSizes
	started    time.Time
}

type systemClock struct{}

// Now is the system's time.
func (systemClock) Now() time.Time { return time.Now() }

// New makes a backend. Executor, Catalog and Policies are needed.
func New(cfg Config, deps Dependencies) (*Backend, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if deps.Executor == nil || deps.Catalog == nil || deps.Policies == nil {
		return nil, errors.New("planner: a dependency is missing")
	}
	if deps.Clock == nil {
		deps.Clock = systemClock{}
	}
	b := &Backend{cfg: cfg, deps: deps, plans: newPlanCache(cfg.Plans, cfg.PlanBytes), started: deps.Clock.Now()}
	b.usage.Reset(usage.Key{}, b.started)
	for name, value := range cfg.Settings {
		s, _ := settings.Find(name)
		if s == nil {
			return nil, settings.ErrUnknown(name)
		}
		if _, err := s.Read(value); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// newSession makes a session that nobody is logged in to yet.
func (b *Backend) newSession(start session.Startup) (*Session, error) {
	s := &Session{
		backend: b, start: start, temporary: temporary{schema: b.temporarySchema(start.PID)}, disk: b.cfg.Disk.Account(),
		statements: make(map[string]*statement), portals: make(map[string]*portal),
		kept: memory.Hold{Account: start.Memory}, setTo: memory.Hold{Account: start.Memory},
		planning: memory.Hold{Account: start.Memory}, growth: memory.Hold{Account: start.Memory}, computed: memory.Hold{Account: start.Memory},
		values: make(map[string]string), locals: make(map[string]string), resets: make(map[string]string),
	}
	for name, value := range b.cfg.Settings {
		known, key := settings.Find(name)
		kept, err := known.Read(value)
		if err != nil {
			return nil, err
		}
		if key == "datestyle" {
			kept = settings.CompleteDateStyle(kept, known.Boot)
		}
		s.resets[key] = kept
	}
	s.resets["session_authorization"] = start.User
	return s, nil
}

// openInternal starts a session for the node's own work in a database. It acts as the bootstrap role without a login, so
// nothing that is set for roles or databases holds for it.
func (b *Backend) openInternal(database object.OID) (*Session, error) {
	s, err := b.newSession(session.Startup{User: catalog.Bootstrap().Name, Database: b.firstDatabase()})
	if err != nil {
		return nil, err
	}
	if d := b.deps.Catalog.Catalog().Definitions[database]; d != nil {
		s.start.Database = d.Name
	}
	s.database, s.alone = database, true
	b.activities.enter(s)
	s.refresh()
	return s, nil
}

// Open starts a session.
func (b *Backend) Open(ctx context.Context, start session.Startup) (session.Session, error) {
	s, err := b.newSession(start)
	if err != nil {
		return nil, err
	}
	if err := s.logIn(ctx); err != nil {
		return nil, err
	}
	b.activities.enter(s)
	s.refresh()
	for name, value := range b.deps.Catalog.Catalog().SettingsOf(s.login, start.Database) {
		if name == catalog.ShareSetting {
			s.resets[name] = value // to be shown
			continue
		}
		// One that is not right any more is passed over, as nobody could log in to change it.
		_ = s.startOption(name, value)
	}
	for name, value := range start.Options {
		if err := s.startOption(name, value); err != nil {
			s.logOut()
			b.activities.close(s)
			return nil, err
		}
	}
	s.refresh()
	return s, nil
}

// startOption takes a parameter that the session begins with, which is what RESET goes back to.
func (s *Session) startOption(name, value string) error {
	known, key := settings.Find(name)
	if known == nil {
		if !settings.Custom(name) {
			return settings.ErrUnknown(name)
		}
		s.resets[key] = value
		return nil
	}
	if err := known.Changeable(); err != nil {
		return err
	}
	if known.Mode {
		return nil // there is no transaction
	}
	kept, err := s.readSetting(known, value)
	if err == nil && known.Identity {
		err = s.mayBecome(key, value)
	}
	if err == nil {
		s.resets[key] = kept
	}
	return err
}
