"""Celery keeps its defaults. So it acknowledges a job before it runs it, and never repeats one that was killed."""

import os
from pathlib import Path

RELEASE = Path(__file__).parent.parent.name
SECRET_KEY = os.environ["SECRET_KEY"]
ALLOWED_HOSTS = ["shop.test"]
INSTALLED_APPS = ["shop"]
ROOT_URLCONF = "shop.urls"
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
# The variables PGHOST, PGUSER and PGPASSWORD have the rest.
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres"}}
TIME_ZONE = "UTC"
