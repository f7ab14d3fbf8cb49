package deployment

import (
	"encoding/json"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/ssmr/ssmr/configs"
)

// deployment describes what a platform would run.
type deployment struct {
	nodes []node
	// makeCerts is a shell script that puts the certificates in their place. It is empty if TLS is off.
	makeCerts string
}

// node describes one server process.
type node struct {
	host        string // the name under which the other nodes reach it
	args, env   []string
	files       map[string]string // contents by absolute path
	volume      string            // the directory that survives a restart
	ports       []string          // the ports that the platform forwards to it
	live, ready *url.URL          // probes; nil if the platform has none
	stopTimeout time.Duration     // the time between SIGTERM and SIGKILL; 0 if the file does not set it
}

// forEachPlatform runs f as a parallel subtest for each deployment.
func forEachPlatform(t *testing.T, f func(*testing.T, deployment)) {
	for name, read := range map[string]func(*testing.T) deployment{
		"docker": readDockerfile, "compose": readCompose, "systemd": readSystemd, "kubernetes": readKubernetes,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f(t, read(t))
		})
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../..", path))
	check(t, err)
	return string(text)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// findAll returns the first submatch of each match of a multi-line pattern, and fails the test if there is none.
func findAll(t *testing.T, text, pattern string) (found []string) {
	t.Helper()
	for _, match := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	if found == nil {
		t.Fatalf("no match for %s in:\n%s", pattern, text)
	}
	return found
}

func find(t *testing.T, text, pattern string) string {
	t.Helper()
	return findAll(t, text, pattern)[0]
}

// guideSection returns a section of the deployment guide, and the section's commands that create certificates.
func guideSection(t *testing.T, title string) (section, certCommands string) {
	t.Helper()
	section = find(t, readFile(t, "docs/guides/deployment.md"), `(?s)^## `+title+`\n(.*?)^## `)
	return section, strings.Join(findAll(t, section, `^(ssmr-server cert .*)`), "\n") + "\n"
}

func parseDuration(t *testing.T, text string) time.Duration {
	t.Helper()
	d, err := time.ParseDuration(text)
	check(t, err)
	return d
}

// operatorPassword stands for the password file that the guide tells the operator to create.
const operatorPassword = "0123456789abcdef\n"

func imageEnvironment(t *testing.T) []string {
	return findAll(t, readFile(t, "Dockerfile"), `^ENV (.*)`)
}

func readDockerfile(t *testing.T) deployment {
	text := readFile(t, "Dockerfile")
	mounted := find(t, readFile(t, "docs/guides/deployment.md"), `^docker run .*/password:(\S+):ro`)
	n := node{volume: find(t, text, `^VOLUME (.*)`), env: imageEnvironment(t), files: map[string]string{mounted: operatorPassword}}
	check(t, json.Unmarshal([]byte(find(t, text, `^CMD (.*)`)), &n.args))
	return deployment{nodes: []node{n}}
}

func readCompose(t *testing.T) (d deployment) {
	var file struct {
		Services map[string]struct {
			Command, Ports, Volumes []string
			Environment             map[string]string
			DependsOn               map[string]any `yaml:"depends_on"`
			StopGracePeriod         string         `yaml:"stop_grace_period"`
			Healthcheck             struct{ Test []string }
		}
	}
	check(t, yaml.Unmarshal([]byte(readFile(t, "configs/docker/compose.yaml")), &file))
	certs := file.Services["certs"]
	d.makeCerts = strings.ReplaceAll(certs.Command[0], "$$", "$")
	delete(file.Services, "certs")
	for name, s := range file.Services {
		if len(s.DependsOn) != 1 || s.DependsOn["certs"] == nil {
			t.Errorf("%s must depend on certs and on nothing else, but depends on %v", name, s.DependsOn)
		}
		if !slices.Contains(s.Volumes, certs.Volumes[1]+":ro") {
			t.Errorf("%s does not mount %s", name, certs.Volumes[1])
		}
		n := node{
			host: name, args: s.Command, stopTimeout: parseDuration(t, s.StopGracePeriod),
			volume: find(t, strings.Join(s.Volumes, "\n"), `^`+name+`:(.*)`),
			ports:  findAll(t, strings.Join(s.Ports, "\n"), `:(\d+)$`),
		}
		for variable, value := range s.Environment {
			n.env = append(n.env, variable+"="+value)
		}
		var err error
		n.ready, err = url.Parse(s.Healthcheck.Test[len(s.Healthcheck.Test)-1])
		check(t, err)
		d.nodes = append(d.nodes, n)
	}
	return d
}

func readSystemd(t *testing.T) (d deployment) {
	unit, settings := readFile(t, "configs/systemd/ssmr.service"), readFile(t, "configs/systemd/ssmr.yaml")
	section, certCommands := guideSection(t, "systemd")
	d.makeCerts = certCommands + "cp certs/ca.crt certs/n?.* " + find(t, section, `^install .* -t (\S+) certs/`)
	for _, i := range []string{"1", "2", "3"} {
		d.nodes = append(d.nodes, node{
			host: "db" + i + ".example.com",
			args: strings.Fields(find(t, unit, `^ExecStart=ssmr-server (.*)`)),
			files: map[string]string{
				"/etc/ssmr/ssmr.yaml":                                strings.Replace(settings, "\nnode: n1\n", "\nnode: n"+i+"\n", 1),
				find(t, section, `^install .* certs/password (\S+)`): operatorPassword,
			},
			volume:      "/var/lib/" + find(t, unit, `^StateDirectory=(.*)`),
			stopTimeout: parseDuration(t, find(t, unit, `^TimeoutStopSec=(.*)`)),
		})
	}
	return d
}

// relocate moves the absolute paths in text into the directory root.
func relocate(root, text string) string {
	return strings.NewReplacer("/etc/ssmr", root+"/etc/ssmr", "/var/lib/ssmr", root+"/var/lib/ssmr").Replace(text)
}

// install writes the node's files into root. It returns the node's arguments and environment with their paths moved
// there, and the configuration that results from them.
func (n node) install(t *testing.T, root string) (args, env []string, cfg *configs.Config) {
	t.Helper()
	for path, text := range n.files {
		check(t, os.MkdirAll(filepath.Dir(root+path), 0o700))
		check(t, os.WriteFile(root+path, []byte(relocate(root, text)), 0o600))
	}
	for _, arg := range n.args {
		args = append(args, relocate(root, arg))
	}
	for _, variable := range n.env {
		env = append(env, relocate(root, variable))
	}
	cfg, err := configs.Load(args, env)
	check(t, err)
	return args, env, cfg
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}
