package lexer

import "testing"

func TestRedact(t *testing.T) {
	for _, tt := range []struct{ text, after, want string }{
		{"CREATE ROLE ada\n\tLOGIN PASSWORD 'secret' VALID UNTIL '2030-01-01'", "password", "CREATE ROLE ada LOGIN PASSWORD '...' VALID UNTIL '2030-01-01'"},
		{"alter user ada encrypted password/* not 'secret' */E'se\\'cret'--secret\n", "password", "alter user ada encrypted password '...'"},
		{"ALTER ROLE ada PASSWORD $$secret$$", "password", "ALTER ROLE ada PASSWORD '...'"},
		{"ALTER ROLE ada PASSWORD 'sec'\n'ret'", "password", "ALTER ROLE ada PASSWORD '...'"},
		{`ALTER ROLE "password" PASSWORD U&'\0073ecret'`, "password", `ALTER ROLE "password" PASSWORD '...'`},
		{"CREATE PLACEMENT POLICY p PROGRAM 'x' WITH (token = 'secret', n = 1)", "", "CREATE PLACEMENT POLICY p PROGRAM '...' WITH (token = '...', n = 1)"},
		{"BACKUP TO s3://b/x?AWS_ACCESS_KEY_ID=id&AWS_SECRET_ACCESS_KEY=secret", "password", "BACKUP TO ..."},
		{"BACKUP TO 's3://b/x?AWS_SECRET_ACCESS_KEY=' || 'secret'", "password", "BACKUP TO '...' || '...'"},
		{"BACKUP TO 'file:///b?KEY_FILE=AGE-SECRET-KEY-1SECRET'", "password", "BACKUP TO '...'"},
		{"BACKUP TO 's3://b/x' WITH aws_secret_access_key = secret", "password", "BACKUP TO '...' WITH ..."},
		{"BACKUP TO 'https://id:secret@host/b'", "password", "BACKUP TO '...'"},
		{"RESTORE FROM 'file:///b' BACKUP 'id'", "password", "RESTORE FROM 'file:///b' BACKUP 'id'"},
	} {
		if got := Redact(tt.text, tt.after); got != tt.want {
			t.Errorf("%s: %s", tt.text, got)
		}
	}
}
