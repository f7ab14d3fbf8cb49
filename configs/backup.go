package configs

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/ssmr/ssmr/internal/backup"
)

// Backup configures scheduled backups.
type Backup struct {
	URL      backup.URL // zero if this node takes no scheduled backups
	Schedule Schedule
	// Retention is how long backups are kept. If it is 0, they are kept forever.
	Retention time.Duration
	// Archive makes the node archive changes to URL, for point-in-time restores.
	Archive bool
}

// Schedule is a cron expression.
type Schedule struct {
	text   string
	parsed cron.Schedule
}

// Next returns the first scheduled time after t. Times are in UTC, unless the expression names a time zone.
func (s Schedule) Next(t time.Time) time.Time { return s.parsed.Next(t.UTC()) }

// LongestGap returns the longest interval between the scheduled times around now. It looks at eight days, so it
// sees the weekend of a schedule for working days.
func (s Schedule) LongestGap(now time.Time) (longest time.Duration) {
	if every, ok := s.parsed.(cron.ConstantDelaySchedule); ok {
		return every.Delay
	}
	t := s.Next(now)
	for end := t.AddDate(0, 0, 8); t.Before(end) && !t.IsZero(); {
		next := s.Next(t)
		longest, t = max(longest, next.Sub(t)), next
	}
	return longest
}

func setSchedule(dst *Schedule, raw any) error {
	text, _ := raw.(string)
	// The parser panics if nothing follows a time zone, and rounds an interval up to one second.
	if text = strings.TrimSpace(text); strings.Contains(text, "TZ=") && !strings.Contains(text, " ") {
		return errInvalidValue
	}
	if interval, ok := strings.CutPrefix(text, "@every "); ok && setDuration(new(time.Duration), interval, time.Second, maxRetention) != nil {
		return errInvalidValue
	}
	parsed, err := cron.ParseStandard(text)
	if err != nil || parsed.Next(time.Now()).IsZero() {
		return errInvalidValue
	}
	*dst = Schedule{text, parsed}
	return nil
}

// setBackupURL does not return errInvalidValue, because the caller would then quote the value with its credentials.
func setBackupURL(dst *backup.URL, raw any) (err error) {
	text, ok := raw.(string)
	if !ok {
		return errors.New("expected a URL")
	}
	if *dst = (backup.URL{}); text != "" {
		*dst, err = backup.ParseURL(text)
	}
	return err
}

func formatBackupURL(u backup.URL) string {
	if u.HasCredentials() {
		return strconv.Quote(u.String()) + " # the credentials are not shown"
	}
	return strconv.Quote(u.String())
}

const (
	day          = 24 * time.Hour
	maxRetention = 36500 * day
)

var daysPattern = regexp.MustCompile(`^([0-9]{1,5})d$`)

// setRetention accepts a duration, a number of days such as 14d, or "forever".
func setRetention(dst *time.Duration, raw any) error {
	text, _ := raw.(string)
	if text == "forever" {
		*dst = 0
		return nil
	}
	if match := daysPattern.FindStringSubmatch(text); match != nil {
		days, _ := strconv.Atoi(match[1])
		text = strconv.Itoa(24*days) + "h"
	}
	return setDuration(dst, text, time.Second, maxRetention)
}

func formatRetention(d time.Duration) string {
	switch {
	case d == 0:
		return "forever"
	case d%day == 0:
		return strconv.Itoa(int(d/day)) + "d"
	}
	return d.String()
}
