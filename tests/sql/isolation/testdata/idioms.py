# Eight Django clients race for the same rows and never retry. The arguments are the number of rounds and the servers' URLs.
# Each error is printed as a line.
import sys
import threading
from urllib.parse import urlparse

import django
from django.conf import settings
from django.db import models, transaction

CLIENTS = 8
rounds, urls = int(sys.argv[1]), [urlparse(url) for url in sys.argv[2:]]
databases = {
    str(n): {"ENGINE": "django.db.backends.postgresql", "NAME": url.path[1:], "USER": url.username, "HOST": url.hostname, "PORT": url.port}
    for n, url in enumerate((urls * CLIENTS)[:CLIENTS])}
settings.configure(DATABASES={"default": databases["0"], **databases})
django.setup()


class Account(models.Model):
    name = models.TextField(unique=True)
    n = models.IntegerField(default=0)

    class Meta:
        app_label, db_table = "race", "accounts"


class Entry(models.Model):
    account = models.ForeignKey(Account, models.CASCADE)

    class Meta:
        app_label, db_table = "race", "entries"


def get_or_create(accounts, name):
    accounts.get_or_create(name=name)


def update_or_create(accounts, name):
    accounts.update_or_create(name=name, defaults={"n": 1})


def ignore_conflicts(accounts, name):
    with transaction.atomic(accounts.db):
        for existing in sorted(["a", "b"], reverse=int(accounts.db) % 2 == 0):
            accounts.bulk_create([Account(name=existing)], ignore_conflicts=True)
        accounts.bulk_create([Account(name=name + suffix) for suffix in "xyz"], ignore_conflicts=True)


def counter(accounts, _):
    with transaction.atomic(accounts.db):
        accounts.get(name="a").entry_set.create()
        accounts.filter(name="a").update(n=models.F("n") + 1)


def lock(accounts, _):
    with transaction.atomic(accounts.db):
        for account in accounts.select_for_update().filter(name__in=["a", "b"]).order_by("name"):
            account.entry_set.create()
            account.n += 1
            account.save()


def client(alias):
    for number in range(rounds):
        for idiom in get_or_create, update_or_create, ignore_conflicts, counter, lock:
            together.wait()
            try:
                idiom(Account.objects.using(alias), f"{idiom.__name__} {number}")
            except Exception as e:
                print(idiom.__name__, repr(e))


together = threading.Barrier(CLIENTS)
for alias in databases:
    threading.Thread(target=client, args=[alias]).start()
