//go:build integration

package applications

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// wikiSettings is appended to the LocalSettings.php that the installer writes.
const wikiSettings = `
// Each process connects to the node that its environment names.
$wgDBport = getenv('DB_PORT');
$wgServer = WebRequest::detectServer();
// A request has all of its effects before it is answered, and only runJobs.php runs jobs.
$wgForceDeferredUpdatesPreSend = true;
$wgJobRunRate = 0;
$wgRateLimits = [];
$wgShowExceptionDetails = true;
$wgCacheDirectory = __DIR__ . '/cache';
$wgDBerrorLog = __DIR__ . '/errors.log';
$wgDebugLogGroups = ['exception' => $wgDBerrorLog];
// These extensions have tables, which update.php creates.
$wgExtensionDirectory = "$IP/extensions-core";
wfLoadExtensions(['AbuseFilter', 'OATHAuth']);
`

const wikiPassword = "correct-horse-battery"

// wiki is an installation of MediaWiki with two web servers.
type wiki struct {
	t  *testing.T
	db database
	// source is the directory of MediaWiki's code, and dir that of the installation's own files.
	source, dir string
	addresses   []string
	requests    int
}

// installWiki runs MediaWiki's installer and updater, and starts the web servers. Debian's packages are installed,
// or unpacked in the directory that DEBIAN_PACKAGES names.
func installWiki(t *testing.T, db database) *wiki {
	source := os.Getenv("DEBIAN_PACKAGES") + "/usr/share/mediawiki"
	w := &wiki{t: t, db: db, source: source, dir: t.TempDir(), addresses: harness.FreePorts(t, 2)}
	if _, err := os.Stat(filepath.Join(w.source, "maintenance")); err != nil {
		t.Skip("MediaWiki is not installed")
	}
	// The installer creates a database and an unprivileged role, which owns the tables.
	contains(t, w.script(0, "install.php", "--dbtype=postgres", "--dbserver="+db.Host, fmt.Sprint("--dbport=", db.Port), "--installdbuser="+db.User,
		"--dbname=wiki", "--dbuser=wiki", "--dbpass="+wikiPassword, "--confpath="+w.dir, "--scriptpath=", "--skins=Vector", "--pass="+wikiPassword,
		"Wiki", "Admin"), "successfully installed")
	file := filepath.Join(w.dir, "LocalSettings.php")
	settings, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, append(settings, wikiSettings...), 0o600); err != nil {
		t.Fatal(err)
	}
	// MediaWiki only logs the failures of many statements.
	t.Cleanup(func() {
		if log, err := os.ReadFile(filepath.Join(w.dir, "errors.log")); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("MediaWiki logged errors: %v\n%s", err, log)
		}
	})
	contains(t, w.script(2, "update.php", "--quick"), "Creating abuse_filter table", "Done in")
	for node, address := range w.addresses {
		server := exec.Command("php", "-q", "-S", address, "-t", w.source)
		server.Env = append(os.Environ(), w.environment(node)...)
		startWebServer(t, address, server)
	}
	return w
}

func (w *wiki) environment(node int) []string {
	config, err := pgx.ParseConfig(w.db.node(node))
	if err != nil {
		w.t.Fatal(err)
	}
	return []string{"MW_CONFIG_FILE=" + filepath.Join(w.dir, "LocalSettings.php"), fmt.Sprint("DB_PORT=", config.Port)}
}

// script runs a maintenance script against a node, and returns its output.
func (w *wiki) script(node int, name string, args ...string) string {
	w.t.Helper()
	return run(w.t, "", "env", append(append(w.environment(node), "php", filepath.Join(w.source, "maintenance", name)), args...)...)
}

// wikiUser is a session in a wiki. Sessions are stored in the database, and requests alternate between the servers.
type wikiUser struct {
	*wiki
	client *http.Client
	token  string
}

func (w *wiki) login(name string) *wikiUser {
	w.t.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		w.t.Fatal(err)
	}
	u := &wikiUser{wiki: w, client: &http.Client{Jar: jar}}
	token := u.query("meta=tokens&type=login").get("query.tokens.logintoken")
	u.api("action=clientlogin&loginreturnurl=http://localhost/&username="+name+"&password="+wikiPassword+"&logintoken="+url.QueryEscape(token)).
		expect("clientlogin.status", "PASS")
	u.token = u.query("meta=tokens").get("query.tokens.csrftoken")
	return u
}

func (u *wikiUser) request(method, path, form string) string {
	u.t.Helper()
	u.requests++
	return fetch(u.t, u.client, method, "http://"+u.addresses[u.requests%len(u.addresses)]+path, "application/x-www-form-urlencoded", form)
}

// api calls the action API, which must not report an error.
func (u *wikiUser) api(form string) jsonResponse {
	u.t.Helper()
	return jsonResponse{u.t, u.request("POST", "/api.php", "format=json&formatversion=2&"+form)}.expect("error.code", "")
}

func (u *wikiUser) query(form string) jsonResponse {
	u.t.Helper()
	return u.api("action=query&" + form)
}

// change calls an action that needs the session's token.
func (u *wikiUser) change(action, form string) jsonResponse {
	u.t.Helper()
	return u.api("action=" + action + "&" + form + "&token=" + url.QueryEscape(u.token))
}

func (u *wikiUser) edit(title, text string) {
	u.t.Helper()
	u.change("edit", url.Values{"title": {title}, "text": {text}}.Encode()).expect("edit.result", "Success")
}

// search checks the titles that a search in titles or in text finds, in order of rank.
func (u *wikiUser) search(what, terms, titles string) {
	u.t.Helper()
	u.query("list=search&srwhat="+what+"&srsearch="+url.QueryEscape(terms)).expect("query.search.title", titles)
}

// useMediaWiki installs MediaWiki, and uses it through its API, its pages and its maintenance scripts.
func useMediaWiki(t *testing.T, db database) {
	w := installWiki(t, db)
	admin := w.login("Admin")
	token := admin.query("meta=tokens&type=createaccount").get("query.tokens.createaccounttoken")
	admin.api("action=createaccount&createreturnurl=http://localhost/&username=Ada&password="+wikiPassword+"&retype="+wikiPassword+
		"&createtoken="+url.QueryEscape(token)).expect("createaccount.status", "PASS")
	ada := w.login("Ada")

	// Pages, their history, links and categories.
	ada.edit("Template:Bird", "[[Category:Birds]]")
	ada.edit("Robin", "The robin eats beetles. {{Bird}}")
	ada.edit("Garden", "A [[Robin]] and a [[Wren]] sing in Zürich. See http://example.org/birds. [[Category:Places]]")
	db.lose()
	admin.edit("Robin", "The robin eats worms, and sings, and is singing. {{Bird}}")
	admin.edit("Wren", "The wren eats spiders. {{Bird}}")
	ada.query("prop=revisions&titles=Robin&rvlimit=10&rvprop=user").expect("query.pages.revisions.user", "Admin,Ada")
	ada.query("list=backlinks&bltitle=Wren").expect("query.backlinks.title", "Garden")
	ada.query("list=exturlusage&euquery=example.org").expect("query.exturlusage.title", "Garden")
	ada.query("list=categorymembers&cmtitle=Category:Birds&cmnamespace=0").expect("query.categorymembers.title", "Robin,Wren")
	ada.query("list=allpages&apfrom=H&aplimit=2").expect("query.allpages.title", "Main Page,Robin").expect("continue.apcontinue", "Wren")

	// Triggers maintain the vectors that a search reads. Old revisions are not found.
	ada.search("text", "sing", "Robin,Garden")
	ada.search("text", "eating -worm", "Wren")
	ada.search("text", "zürich", "Garden")
	ada.search("text", "beetle", "")
	ada.search("title", "gardens", "Garden")
	for _, food := range []string{"moths", "flies", "spiders"} { // the edits go to different nodes
		admin.edit("Wren", "The wren eats "+food+". {{Bird}}")
	}
	ada.search("text", "spider", "Wren")
	ada.search("text", "moth or fly", "")

	// A change of a template reaches its pages through the job queue.
	ada.edit("Template:Bird", "[[Category:Animals]]")
	contains(t, w.script(0, "showJobs.php", "--group"), "refreshLinks: ")
	contains(t, w.script(1, "runJobs.php"), "refreshLinks", "good")
	if jobs := strings.TrimSpace(w.script(0, "showJobs.php")); jobs != "0" {
		t.Errorf("%s jobs remain", jobs)
	}
	ada.query("list=categorymembers&cmtitle=Category:Animals&cmnamespace=0").expect("query.categorymembers.title", "Robin,Wren")
	ada.query("prop=categoryinfo&titles=Category:Animals").expect("query.pages.categoryinfo.pages", "3")

	// Moving, deleting and restoring.
	admin.change("move", "from=Garden&to=Orchard")
	ada.query("titles=Garden&redirects=1").expect("query.redirects.to", "Orchard")
	ada.search("title", "orchards", "Orchard")
	admin.change("delete", "title=Robin")
	ada.query("titles=Robin").expect("query.pages.missing", "true")
	ada.search("text", "worm", "")
	admin.change("undelete", "title=Robin").expect("undelete.revisions", "2")
	ada.search("text", "worm", "Robin")
	admin.change("protect", "title=Robin&protections=edit=sysop")
	admin.change("block", "user=192.0.2.0/24&expiry=1+day")
	ada.query("list=blocks&bkip=192.0.2.7").expect("query.blocks.user", "192.0.2.0/24")
	ada.query("list=logevents&ledir=newer&leuser=Admin&lenamespace=0").expect("query.logevents.action", "create,move,delete,restore,protect")
	ada.query("list=recentchanges&rcdir=newer&rcuser=Ada&rctype=edit|new&rcnamespace=10").expect("query.recentchanges.type", "new,edit")
	ada.query("list=users&ususers=Ada&usprop=editcount").expect("query.users.editcount", "4")

	for page, text := range map[string]string{
		"Robin": "eats worms", "Robin&action=history": "Ada", "Category:Animals": "Wren", "Special:RecentChanges": "Orchard",
		"Special:Watchlist&days=1": "Wren", "Special:Contributions/Ada": "Template:Bird", "Special:Search&fulltext=1&search=spider": "Wren",
		"Special:WhatLinksHere/Wren": "Orchard", "Special:WantedCategories": "Animals", "Special:Export/Wren": "eats spiders",
	} {
		contains(t, admin.request("GET", "/index.php?title="+page, ""), text)
	}
	contains(t, w.script(1, "dumpBackup.php", "--full", "--quiet"), "<title>Orchard</title>", "eats beetles", "eats worms")
}
