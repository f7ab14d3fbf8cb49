//go:build integration

package drivers

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// script runs a driver's test script, which must print only "ok".
func script(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	cmd.Env = append(environment(t), cmd.Env...)
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "ok\n" {
		t.Errorf("%v\n%s", err, out)
	}
}

// installed is the result of installing testdata/package.json, which this process does once.
var installed struct {
	sync.Once
	dir string
	err error
}

// nodeScript installs the npm packages, copies a script into their directory and returns the path of the copy. It skips
// the test if the packages cannot be installed.
func nodeScript(t *testing.T, name string) string {
	t.Helper()
	for _, name := range []string{"node", "npm"} {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("%s is not installed", name)
		}
	}
	installed.Do(func() {
		if installed.dir, installed.err = os.MkdirTemp("", "ssmr-node-"); installed.err == nil {
			copyInto(t, installed.dir, "testdata/package.json")
			installed.err = compile(t, installed.dir, "npm", "install", "--no-audit", "--no-fund", "--prefer-offline")
		}
	})
	if installed.err != nil {
		t.Skip(installed.err)
	}
	return copyInto(t, installed.dir, name)
}

// copyInto copies a file into a directory and returns the path of the copy.
func copyInto(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, filepath.Base(name))
	write(t, file, string(text))
	return file
}

// TestORMs runs the scripts in testdata/orms.
func TestORMs(t *testing.T) {
	files, err := filepath.Glob("testdata/orms/*.js")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, name := range files {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".js"), func(t *testing.T) {
			file := nodeScript(t, name) // the slow install must not count toward the script's timeout
			script(t, exec.CommandContext(limited(t), "node", file))
		})
	}
}

// TestNodePostgres runs testdata/node.js.
func TestNodePostgres(t *testing.T) {
	file := nodeScript(t, "testdata/node.js")
	script(t, exec.CommandContext(limited(t), "node", file))
}

// TestPostgresJS runs testdata/postgres_js.js.
func TestPostgresJS(t *testing.T) {
	file := nodeScript(t, "testdata/postgres_js.js")
	script(t, exec.CommandContext(limited(t), "node", file))
}

// TestLogicalReplicationJS runs testdata/logical_replication.js.
func TestLogicalReplicationJS(t *testing.T) {
	if *postgres {
		t.Skip("the server does not have wal_level = logical")
	}
	file := nodeScript(t, "testdata/logical_replication.js")
	script(t, exec.CommandContext(limited(t), "node", file))
}

// TestJDBC runs testdata/debian/Jdbc.java.
func TestJDBC(t *testing.T) {
	const driver = "/usr/share/java/postgresql.jar"
	if _, err := os.Stat(driver); err != nil {
		t.Skip("the driver is not installed (Debian: libpostgresql-jdbc-java)")
	}
	if _, err := exec.LookPath("javac"); err != nil {
		t.Skip("javac is not installed (Debian: default-jdk-headless)")
	}
	script(t, exec.CommandContext(limited(t), "java", "-cp", driver, "testdata/debian/Jdbc.java"))
}

// compile runs a compiler or a package manager in dir with a long timeout.
func compile(t *testing.T, dir, compiler string, args ...string) error {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, compiler, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", compiler, args[0], err, out)
	}
	return nil
}

// TestGORM runs the module in testdata/gorm.
func TestGORM(t *testing.T) {
	if err := compile(t, "testdata/gorm", "go", "mod", "download"); err != nil {
		t.Skip(err)
	}
	program := filepath.Join(t.TempDir(), "gorm")
	if err := compile(t, "testdata/gorm", "go", "build", "-o", program); err != nil {
		t.Fatal(err)
	}
	script(t, exec.CommandContext(limited(t), program))
}

// TestTokioPostgres runs the crate in testdata/tokio, with Debian's crates.
func TestTokioPostgres(t *testing.T) {
	if !*all {
		t.Skip("needs -all")
	}
	const crates = "/usr/share/cargo/registry"
	found, _ := filepath.Glob(crates + "/tokio-postgres-*")
	if _, err := exec.LookPath("cargo"); err != nil || found == nil {
		t.Skip("cargo or the driver is not installed (Debian: cargo librust-tokio-postgres-dev)")
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/tokio")); err != nil {
		t.Fatal(err)
	}
	target := cmp.Or(os.Getenv("CARGO_TARGET_DIR"), filepath.Join(dir, "target"))
	if err := compile(t, dir, "cargo", "build", "--offline", "--target-dir", target,
		"--config", `source.crates-io.replace-with="debian"`, "--config", `source.debian.directory="`+crates+`"`); err != nil {
		t.Fatal(err)
	}
	script(t, exec.CommandContext(limited(t), filepath.Join(target, "debug/tokio-script")))
}

// pythonWith returns the path of a Python interpreter that can import modules, or skips the test. The Debian
// packages named by packages install for the system's Python, which may not be first in PATH.
func pythonWith(t *testing.T, modules, packages string) string {
	t.Helper()
	for _, python := range []string{"python3", "/usr/bin/python3"} {
		path, err := exec.LookPath(python)
		if err == nil && exec.Command(path, "-c", "import "+modules).Run() == nil {
			return path
		}
	}
	t.Fatalf("%s: not installed (Debian: %s)", modules, packages)
	return ""
}

func psycopg2(t *testing.T) string { return pythonWith(t, "psycopg2", "python3-psycopg2") }

// TestPsycopg2 runs testdata/python.py.
func TestPsycopg2(t *testing.T) {
	script(t, exec.CommandContext(limited(t), psycopg2(t), "testdata/python.py"))
}

// TestSQLAlchemy runs testdata/sqlalchemy_orm.py.
func TestSQLAlchemy(t *testing.T) {
	python := pythonWith(t, "psycopg2, sqlalchemy", "python3-sqlalchemy")
	script(t, exec.CommandContext(limited(t), python, "testdata/sqlalchemy_orm.py"))
}

// TestDjango runs testdata/django_app.py.
func TestDjango(t *testing.T) {
	python := pythonWith(t, "psycopg2, django", "python3-django")
	script(t, exec.CommandContext(limited(t), python, "testdata/django_app.py"))
}

// TestAlembic runs testdata/alembic_migrations.py.
func TestAlembic(t *testing.T) {
	python := pythonWith(t, "psycopg2, alembic", "alembic")
	script(t, exec.CommandContext(limited(t), python, "testdata/alembic_migrations.py"))
}

// TestDebian runs the scripts in testdata/debian, which test drivers that Debian packages. A script is skipped if
// its driver cannot be loaded.
func TestDebian(t *testing.T) {
	for _, c := range []struct{ file, program, load string }{
		{"pdo.php", "php", "-r exit(extension_loaded('pdo_pgsql')?0:1);"},
		{"dbi.pl", "perl", "-e use DBD::Pg"},
		{"activerecord.rb", "ruby", "-e require 'active_record'; require 'pg'"},
		{"odbc.py", "/usr/bin/python3", "-c import pyodbc; assert 'PostgreSQL Unicode' in pyodbc.drivers()"},
		{"asyncpg_types.py", "/usr/bin/python3", "-c import asyncpg"},
		{"psycopg3.py", "/usr/bin/python3", "-c import psycopg"},
	} {
		t.Run(c.file, func(t *testing.T) {
			flag, code, _ := strings.Cut(c.load, " ")
			if err := exec.Command(c.program, flag, code).Run(); err != nil {
				t.Skipf("%s has no such driver: %v", c.program, err)
			}
			script(t, exec.CommandContext(limited(t), c.program, "testdata/debian/"+c.file))
		})
	}
}
