-- Makes transaction.sql single-partition without a change to the application.
ALTER TABLE plan SET (placement = 'replicated');
ALTER TABLE status SET (placement = 'replicated');
ALTER TABLE tenant SET ('placement.group' = 'id', 'placement.group_name' = 'tenants');
ALTER TABLE app_user SET ('placement.follow' = 'app_user_tenant_id_fkey');
ALTER TABLE project SET ('placement.follow' = 'project_tenant_id_fkey');
ALTER TABLE task SET ('placement.follow' = 'task_project_id_fkey');
ALTER TABLE comment SET ('placement.follow' = 'comment_task_id_fkey');
ALTER SEQUENCE comment_id_seq SET (local_to_group = true);
