//go:build cluster

package console

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

var screenshots = flag.String("screenshots", "", "directory in which to save screenshots")

// stepTimeout is far longer than any step should take.
const stepTimeout = 90 * time.Second

// browser is one tab of Chromium.
type browser struct {
	t   *testing.T
	ctx context.Context
}

// openBrowser opens a URL. The test fails if the page throws an exception, violates its Content-Security-Policy or
// sends a request elsewhere.
func openBrowser(t *testing.T, url string) *browser {
	t.Helper()
	program, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatalf("this test needs Chromium: %v", err)
	}
	// chromedp's defaults turn off background networking, and also the sandbox if the user is root.
	allocator, stop := chromedp.NewExecAllocator(context.Background(), append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(program), chromedp.DisableGPU, chromedp.IgnoreCertErrors, chromedp.WSURLReadTimeout(stepTimeout),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true))...)
	t.Cleanup(stop)
	ctx, closeTab := chromedp.NewContext(allocator, chromedp.WithErrorf(func(string, ...any) {}))
	t.Cleanup(closeTab)
	err = chromedp.Listen(ctx, func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			t.Errorf("exception: %v", e.ExceptionDetails)
		case *log.EventEntryAdded:
			if e.Entry.Level == log.EntryLevelError && e.Entry.Source != log.EntrySourceNetwork {
				t.Errorf("browser log: %s", e.Entry.Text)
			}
		case *network.EventRequestWillBeSent:
			if !strings.HasPrefix(e.Request.URL, url) {
				t.Errorf("request to %s", e.Request.URL)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	b := &browser{t, ctx}
	run(b, chromedp.Steps(chromedp.EmulateViewport(1360, 860), chromedp.Navigate(url)))
	return b
}

func run[T any](b *browser, action chromedp.Action[T]) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, stepTimeout)
	defer cancel()
	result, err := chromedp.Run(ctx, action)
	if err != nil {
		b.t.Fatal(err)
	}
	return result
}

func (b *browser) evaluate(script string) string {
	b.t.Helper()
	return run(b, chromedp.Evaluate[string]("String("+script+")"))
}

// see waits until the visible text of the first element that matches selector matches a regular expression. Runs of
// white space count as one space.
func (b *browser) see(selector, pattern string) {
	b.t.Helper()
	script := fmt.Sprintf("[document.querySelector(%q)].map(e => e?.checkVisibility() ? e.innerText : '')", selector)
	re := regexp.MustCompile(pattern)
	var text string
	err := poll.Retry(stepTimeout, func() error {
		if text = strings.Join(strings.Fields(b.evaluate(script)), " "); !re.MatchString(text) && !b.t.Failed() {
			return errors.New("no match")
		}
		return nil
	})
	if err != nil || !re.MatchString(text) {
		b.screenshot("failure")
		b.t.Fatalf("%s shows %q, want %q", selector, text, pattern)
	}
}

func (b *browser) click(selector string) {
	b.t.Helper()
	run(b, chromedp.Click(chromedp.CSS(selector)))
}

// open switches to a view. It first shows every tooltip of the current view, to detect exceptions.
func (b *browser) open(view string) {
	b.t.Helper()
	b.hover("main *")
	b.hover("nav")
	b.click(`nav a[href="#` + view + `"]`)
	b.see("nav [aria-current]", "(?i)"+view)
}

// hover moves the pointer over every element that matches selector. It returns the text of the last tooltip.
func (b *browser) hover(selector string) string {
	b.t.Helper()
	return b.evaluate(fmt.Sprintf(`[...document.querySelectorAll(%q)].map(e => {
		const box = e.getBoundingClientRect(), tooltip = document.getElementById('tooltip');
		e.dispatchEvent(new PointerEvent('pointermove', {bubbles: true, clientX: box.x + box.width / 2, clientY: box.y + box.height / 2}));
		return tooltip.hidden ? '' : tooltip.innerText;
	}).at(-1)`, selector))
}

// fill sets the value of a form field.
func (b *browser) fill(selector, value string) {
	b.t.Helper()
	b.evaluate(fmt.Sprintf("document.querySelector(%q).value = %q", selector, value))
}

func (b *browser) logIn(user, password string) {
	b.t.Helper()
	b.see("#login", "Log in")
	b.fill("[name=user]", user)
	b.fill("[name=password]", password)
	b.click("#login button")
}

// find searches for a key of a table.
func (b *browser) find(table, key string) {
	b.t.Helper()
	b.see("#search select", table)
	b.evaluate(fmt.Sprintf(`[document.querySelector('#search select')].map(s => {
		s.selectedIndex = [...s.options].findIndex(o => o.text === %q);
		s.dispatchEvent(new Event('change'));
	})`, table))
	b.fill("#search input", key)
	b.click("#search button")
}

// screenshot saves the page in light and dark if the -screenshots flag is set.
func (b *browser) screenshot(name string) {
	b.t.Helper()
	if *screenshots == "" {
		return
	}
	if err := os.MkdirAll(*screenshots, 0o755); err != nil {
		b.t.Fatal(err)
	}
	b.evaluate("scrollTo(0, 0)")
	for _, scheme := range []string{"light", "dark"} {
		media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
		if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, media); err != nil {
			b.t.Fatal(err)
		}
		png := run(b, chromedp.FullScreenshot(100))
		if err := os.WriteFile(filepath.Join(*screenshots, name+"-"+scheme+".png"), png, 0o644); err != nil {
			b.t.Fatal(err)
		}
	}
}
