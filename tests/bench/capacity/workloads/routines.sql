-- [schema]
ALTER TABLE task ADD updated_at timestamptz;
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.updated_at := now(); RETURN NEW; END $$;
CREATE TRIGGER touch BEFORE UPDATE ON task FOR EACH ROW EXECUTE FUNCTION touch();
CREATE FUNCTION count_comment() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  UPDATE project SET comments = comments + 1 WHERE id = (SELECT project_id FROM task WHERE id = NEW.task_id); RETURN NULL; END $$;
CREATE TRIGGER count_comment AFTER INSERT ON comment FOR EACH ROW EXECUTE FUNCTION count_comment();
CREATE FUNCTION reply(p_task bigint, p_author bigint, p_status bigint) RETURNS bigint LANGUAGE plpgsql AS $$ DECLARE added bigint; BEGIN
  UPDATE task SET status_id = p_status WHERE id = p_task; IF NOT FOUND THEN RAISE 'no such task'; END
  IF; INSERT INTO comment (task_id, author_id, body) VALUES (p_task, p_author, 'reply') RETURNING id INTO added; RETURN added; END $$;

-- [write]
SELECT reply(@task, @user, @status);
