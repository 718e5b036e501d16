"""Migrates the database at the URL in argv[1] to the installed Wagtail, and edits the site that argv[2] names."""

import sys
from urllib.parse import urlsplit

import django
import pymysql
from django.apps import apps
from django.conf import settings
from django.core.management import call_command

urlpatterns = []


def migrate(url):
    pymysql.install_as_MySQLdb()
    database = {"ENGINE": f"django.db.backends.{url.scheme.split('+')[0]}", "NAME": url.path[1:]}
    database |= {"HOST": url.hostname, "PORT": url.port, "USER": url.username, "PASSWORD": url.password}
    if "mysql" in url.scheme:
        database["OPTIONS"] = {"charset": "utf8mb4"}

    parts = ["contrib.forms", "contrib.redirects", "embeds", "users", "documents", "images", "search", "admin"]
    installed = [f"wagtail.{part}" for part in parts] + ["wagtail.core" if django.VERSION < (5,) else "wagtail"]
    installed += ["taggit", "django.contrib.auth", "django.contrib.contenttypes", "django.contrib.sessions"]

    settings.configure(
        DATABASES={"default": database},
        INSTALLED_APPS=installed,
        ROOT_URLCONF=__name__,
        SECRET_KEY="dummy-secret",
        STATIC_URL="/static/",
        TIME_ZONE="UTC",
        USE_TZ=True,
        WAGTAIL_ENABLE_UPDATE_CHECK=False,
    )
    django.setup()
    call_command("migrate", skip_checks=True)


def create(model, **fields):
    return apps.get_model(model).objects.create(**fields)


def edit(name):
    user = create("auth.User", username=name, is_superuser=True)
    user.groups.set(apps.get_model("auth.Group").objects.all())
    create("wagtailusers.UserProfile", user=user)

    pages = apps.get_model("wagtailcore.Page")
    for number in range(4):
        slug = f"{name}-{number}"
        page = pages.objects.get(depth=2).add_child(instance=pages(title=f"Grüße {number}", slug=slug, owner=user))
        page.save_revision(user=user, log_action=True).publish(user=user)

        create("wagtailcore.Comment", page=page, user=user, text="Shorter, please", contentpath="title")
        create("wagtailredirects.Redirect", old_path=f"/{slug}", redirect_page=page)
        create("wagtailforms.FormSubmission", page=page, form_data='{"b": 1.5, "a": null}')
        create("wagtaildocs.Document", title=slug, file=f"{slug}.pdf").tags.add(name, slug)

    pages.objects.filter(depth=3).first().delete(user=user)
    pages.objects.filter(depth=3).first().unpublish(user=user)


if __name__ == "__main__":
    migrate(urlsplit(sys.argv[1]))
    edit(sys.argv[2])
