"""A user stays logged in, and each page is cached."""

import itertools
import os
import time

import django
from django.conf import settings
from django.contrib.sessions.middleware import SessionMiddleware
from django.core.cache import cache
from django.http import HttpRequest, HttpResponse


def view(request):
    visits = request.session.get("visits", 0)
    request.session["visits"] = visits + 1
    return HttpResponse(visits)


def main():
    os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
    settings.SECRET_KEY = "test"
    django.setup()
    site, cookies = SessionMiddleware(view), {}
    for number in itertools.count():
        request = HttpRequest()
        request.COOKIES = cookies
        response = site(request)
        assert int(response.content) == number, "the session was lost"
        cookies = {name: each.value for name, each in response.cookies.items()}
        cache.set("page", number)
        assert cache.get("page") == number
        print(number, flush=True)
        time.sleep(0.005)


main()
