package pgcatalog

// infoImplementation computes information_schema.sql_implementation_info. The constant rows come from the built-in
// file, and two more rows are derived from the session's settings.
func infoImplementation(r *rowEmitter) {
	if !r.emitBuiltin() || r.Session.Settings == nil {
		return
	}
	levels := map[string]int{"read uncommitted": 1, "read committed": 2, "repeatable read": 4, "serializable": 8} // the codes of SQL/CLI
	for _, s := range r.Session.Settings() {
		switch s.Name {
		case "server_version":
			r.set("implementation_info_id", text("18"))
			r.set("implementation_info_name", text("DBMS VERSION"))
			r.set("character_value", text(s.Value))
			r.set("comments", text("of the PostgreSQL whose dialect is spoken"))
		case "default_transaction_isolation":
			r.set("implementation_info_id", text("26"))
			r.set("implementation_info_name", text("DEFAULT TRANSACTION ISOLATION"))
			r.set("integer_value", integer(levels[s.Value]))
			r.set("comments", text(s.Value))
		default:
			continue
		}
		if !r.emit() {
			return
		}
	}
}
