package configs

import (
	"strings"
	"testing"
	"time"
)

func TestBackupSettings(t *testing.T) {
	const url = "s3://bucket/a?AWS_ACCESS_KEY_ID=HIDDEN&AWS_SECRET_ACCESS_KEY=HIDDEN"
	c, err := load(t, "", nil, "--backup-url", url, "--backup-schedule", "30 2 * * mon-fri", "--backup-retention", "14d")
	if err != nil {
		t.Fatal(err)
	}
	friday := time.Date(2026, 3, 13, 12, 0, 0, 0, time.FixedZone("east", 5*3600))
	if next := c.Backup.Schedule.Next(friday); !next.Equal(time.Date(2026, 3, 16, 2, 30, 0, 0, time.UTC)) {
		t.Errorf("the next backup is at %v", next)
	}
	if b := c.Backup; b.URL.WithCredentials() != url || b.Retention != 14*day || b.Schedule.LongestGap(friday) != 3*day {
		t.Errorf("got %+v, with a gap of %v", b, b.Schedule.LongestGap(friday))
	}
	text := printed(t, c)
	if _, err := load(t, text, nil); err != nil || strings.Contains(text, "HIDDEN") || !strings.Contains(text, "retention: 14d") {
		t.Errorf("printed configuration: %v\n%s", err, text)
	}
	for _, yaml := range []string{
		"url: 's3://HIDDEN:HIDDEN@bucket'", "url: ['" + url + "']", "retention: 0d", "retention: 14", "archive: true",
		"schedule: daily", "schedule: TZ=UTC", "schedule: '0 0 30 2 *'", "schedule: '@every -1h'", "schedule: ''",
	} {
		if _, err := load(t, "backup:\n  "+yaml, nil); err == nil || strings.Contains(err.Error(), "HIDDEN") {
			t.Errorf("%s: got error %v", yaml, err)
		}
	}
}
