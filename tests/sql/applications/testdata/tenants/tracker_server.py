# An issue tracker in Django, with its users, database sessions and autocommit. See scriptApplication for the protocol.
import json
import os
import sys

import django
from django.conf import settings

settings.configure(
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "django.contrib.sessions", "tracker"],
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}},
    AUTH_USER_MODEL="tracker.User", PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField", SECRET_KEY="x", USE_TZ=True)
django.setup()

from django.contrib import auth  # noqa: E402
from django.contrib.sessions.backends.db import SessionStore  # noqa: E402
from django.core.management import call_command  # noqa: E402
from django.db import transaction  # noqa: E402
from django.db.models import Count  # noqa: E402
from django.http import HttpRequest  # noqa: E402
from tracker.models import UPGRADED, Issue, Label, Organization, Project, User  # noqa: E402


def same(got, want):
    assert got == want, f"{got!r}, want {want!r}"


def migrate(request, browser):
    call_command("makemigrations", "tracker", interactive=False, verbosity=0)
    call_command("migrate", verbosity=0)


def sign_up(request, browser):
    slug = f"org{browser['tenant']}"
    same(Organization.objects.filter(slug=slug).exists(), False)
    with transaction.atomic():
        organization = Organization.objects.create(slug=slug, name=slug.title())
        users = [User.objects.create_user(f"{name}@{slug}", password="secret", organization=organization) for name in ("ada", "bob")]
        Label.objects.bulk_create(Label(organization=organization, name=name) for name in ("bug", "feature", "urgent"))
        for name in ("App", "Website"):
            organization.projects.create(name=name).members.add(*users)
    auth.login(request, auth.authenticate(username=f"ada@{slug}", password="secret"))
    request.session.save()
    browser.update(session=request.session.session_key, issues=0)


def find_project(request, browser):
    return Project.objects.get(pk=browser["project"], organization=request.user.organization_id)


def find_issue(request, browser):
    return Issue.objects.select_related("project", "assignee").get(
        pk=browser["issue"], project__organization=request.user.organization_id)


def dashboard(request, browser):
    same(request.user.organization.slug, f"org{browser['tenant']}")
    projects = request.user.projects.annotate(size=Count("issues")).order_by("name")
    same([p.size for p in projects], [browser["issues"], 0])
    browser["project"] = projects[0].pk


def project(request, browser):
    found = find_project(request, browser)
    same(found.issues.count(), browser["issues"])
    same(len(found.members.all()), 2)
    for listed in found.issues.select_related("assignee").prefetch_related("labels").order_by("-updated")[:20]:
        same((listed.assignee, sorted(label.name for label in listed.labels.all())), (request.user, ["bug", "urgent"]))


def create_issue(request, browser):
    found = find_project(request, browser)
    labels = list(Label.objects.filter(organization=request.user.organization_id, name__in=["bug", "feature"]))
    extra = {"milestone": found.milestones.get_or_create(name="Next")[0]} if UPGRADED else {}
    with transaction.atomic():
        created = found.issues.create(title="It crashes", **extra)
        created.labels.set(labels)
    browser.update(issue=created.pk, issues=browser["issues"] + 1, comments=0)


def issue(request, browser):
    found = find_issue(request, browser)
    same(len(found.labels.all()), 2)
    same([c.author for c in found.comments.select_related("author").order_by("created")], [request.user] * browser["comments"])


def comment(request, browser):
    find_issue(request, browser).comments.create(author=request.user, text="I can reproduce it.")
    browser["comments"] += 1


def edit_issue(request, browser):
    found = find_issue(request, browser)
    found.assignee = request.user
    found.save()
    found.labels.set(Label.objects.filter(organization=request.user.organization_id, name__in=["bug", "urgent"]))


def my_issues(request, browser):
    same([i.pk for i in request.user.issues.filter(closed=False).select_related("project")], [browser["issue"]])
    same(Issue.objects.filter(project__organization=request.user.organization_id, labels__name="urgent").count(), browser["issues"])


def close_issue(request, browser):
    found = find_issue(request, browser)
    found.closed = True
    found.save(update_fields=["closed", "updated"])


def serve(name, browser):
    request = HttpRequest()
    request.session = SessionStore(browser.get("session"))
    request.user = auth.get_user(request)
    globals()[name](request, browser)
    return browser


for line in sys.stdin:
    view, state = line.split(" ", 1)
    print(json.dumps(serve(view, json.loads(state))), flush=True)
