from django.conf import settings
from django.http import HttpResponse
from django.urls import path

from .models import Order
from .tasks import ship


def release(request):
    return HttpResponse(f"{settings.RELEASE} {settings.SECRET_KEY}\n")


def add_row(request, number):
    Order.objects.create(number=number)
    return HttpResponse(f"{number}\n")


def add_job(request, number):
    answer = add_row(request, number)
    ship.delay(number)
    return answer


def show_job(request, number):
    return HttpResponse(f"{Order.objects.get(number=number).shipped_by}\n")


urlpatterns = [
    path("", release),
    path("rows/<int:number>", add_row),
    path("jobs/<int:number>", add_job),
    path("jobs/<int:number>/worker", show_job),
]
