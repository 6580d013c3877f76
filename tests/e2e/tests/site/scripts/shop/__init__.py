"""A small Django application with a Celery worker. `../django.sh` makes its releases and their migrations."""
