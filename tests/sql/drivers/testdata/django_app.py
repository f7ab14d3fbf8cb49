# Django: migrates its own applications, and uses their models.
import os

import django
from django.conf import settings

settings.configure(
    INSTALLED_APPS=["django.contrib.admin", "django.contrib.auth", "django.contrib.contenttypes", "django.contrib.sessions",
                    "django.contrib.messages"],
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"],
                           "USER": os.environ["PGUSER"], "HOST": os.environ["PGHOST"], "PORT": os.environ["PGPORT"]}},
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField", SECRET_KEY="x", USE_TZ=True)
django.setup()

from django.contrib.admin.models import CHANGE, LogEntry  # noqa: E402
from django.contrib.auth.models import Group, Permission, User  # noqa: E402
from django.contrib.contenttypes.models import ContentType  # noqa: E402
from django.core.management import call_command  # noqa: E402
from django.db import IntegrityError, connection, transaction  # noqa: E402
from django.db.models import Count  # noqa: E402

# A test run of Django makes a database of its own, and migrates that.
usual = os.environ["PGDATABASE"]
connection.creation.create_test_db(verbosity=0, autoclobber=True, serialize=False)
assert connection.settings_dict["NAME"] == "test_" + usual
call_command("migrate", verbosity=0)

ada = User.objects.create_superuser("ada", "ada@example.org", "secret")
eve = User.objects.create_user("eve")
editors = Group.objects.create(name="editors")
editors.permissions.set(Permission.objects.filter(content_type__app_label="auth", codename__startswith="change"))
eve.groups.add(editors)
assert eve.has_perm("auth.change_user") and not eve.has_perm("auth.delete_user")
try:
    with transaction.atomic():
        User.objects.create_user("ada")
    raise AssertionError("two users ada")
except IntegrityError:
    pass
counted = User.objects.annotate(n=Count("groups__permissions")).order_by("username").values_list("username", "n")
assert list(counted) == [("ada", 0), ("eve", 3)], list(counted)
LogEntry.objects.log_action(ada.pk, ContentType.objects.get_for_model(User).pk, eve.pk, "eve", CHANGE, "changed")
assert LogEntry.objects.select_related("user").get().user == ada
connection.check_constraints()
with connection.cursor() as c:
    assert "auth_user" in connection.introspection.table_names(c)
    found = connection.introspection.get_constraints(c, "auth_user_groups").values()
    assert sum(1 for f in found if f["foreign_key"]) == 2, found
ada.delete()
assert not LogEntry.objects.exists()
connection.creation.destroy_test_db(usual, verbosity=0)
print("ok")
