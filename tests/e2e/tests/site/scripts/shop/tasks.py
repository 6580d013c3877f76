import time

from celery import Celery
from django.apps import apps
from django.conf import settings

app = Celery("shop", broker="redis://queue.vip.proffer:6379")


@app.task
def ship(number):
    # This stands for work, and makes sure that the worker is busy whenever it is stopped.
    time.sleep(3)
    apps.get_model("shop", "Order").objects.filter(number=number).update(shipped_by=settings.RELEASE)
