# The models of both versions of the issue tracker. Django derives the migrations from them.
import os

from django.contrib.auth.models import AbstractUser
from django.db import models

UPGRADED = os.environ["APP_VERSION"] == "2"


class Organization(models.Model):
    slug = models.SlugField(unique=True)
    name = models.CharField(max_length=200 if UPGRADED else 100)


class User(AbstractUser):
    organization = models.ForeignKey(Organization, models.CASCADE, related_name="users")


class Project(models.Model):
    organization = models.ForeignKey(Organization, models.CASCADE, related_name="projects")
    name = models.CharField(max_length=100)
    members = models.ManyToManyField(User, related_name="projects")
    if not UPGRADED:
        homepage = models.URLField(blank=True)

    class Meta:
        unique_together = [("organization", "name")]


class Label(models.Model):
    organization = models.ForeignKey(Organization, models.CASCADE, related_name="labels")
    name = models.CharField(max_length=50)


if UPGRADED:
    class Milestone(models.Model):
        project = models.ForeignKey(Project, models.CASCADE, related_name="milestones")
        name = models.CharField(max_length=50)


class Issue(models.Model):
    project = models.ForeignKey(Project, models.CASCADE, related_name="issues")
    assignee = models.ForeignKey(User, models.SET_NULL, null=True, related_name="issues")
    title = models.CharField(max_length=200)
    closed = models.BooleanField(default=False)
    labels = models.ManyToManyField(Label, related_name="issues")
    updated = models.DateTimeField(auto_now=True, db_index=UPGRADED)
    if UPGRADED:
        priority = models.IntegerField(default=3)
        milestone = models.ForeignKey(Milestone, models.SET_NULL, null=True)


class Comment(models.Model):
    issue = models.ForeignKey(Issue, models.CASCADE, null=UPGRADED, related_name="comments")
    author = models.ForeignKey(User, models.CASCADE, null=UPGRADED)
    text = models.TextField(db_column="body" if UPGRADED else None)
    created = models.DateTimeField(auto_now_add=True)
