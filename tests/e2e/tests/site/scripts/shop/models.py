"""Later releases append their fields to this file. Their code then fails unless their migration has run."""

from django.db import models


class Order(models.Model):
    number = models.IntegerField(unique=True)
    # The release of the worker that has completed the order's job.
    shipped_by = models.TextField(null=True)
