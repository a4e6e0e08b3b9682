"""A real OpenID provider on this machine, and people who use a browser.

    provider.py serve PORT REDIRECT_URI...   knows ana, whose password is her name; prints "ready" when it listens
    provider.py browse NODE PROVIDER         logs ana in at a node through the provider, and prints the page that she sees then
    provider.py approve URL CODE PROVIDER    types the code of a command line there
"""

import http.cookiejar
import os
import re
import sys
import tempfile
import urllib.error
import urllib.parse
import urllib.request


def serve(port, redirects):
    import django
    from django.conf import settings
    from jwcrypto.jwk import JWK

    issuer = f"http://127.0.0.1:{port}"
    key = JWK.generate(kty="RSA", size=2048).export_to_pem(private_key=True, password=None)
    apps = ["django.contrib.auth", "django.contrib.contenttypes", "django.contrib.sessions", "oauth2_provider"]
    login = "<form method=post>{% csrf_token %}{{ form }}<button>Log in</button></form>"
    loaders = [
        ("django.template.loaders.locmem.Loader", {"registration/login.html": login}),
        "django.template.loaders.app_directories.Loader",
    ]
    settings.configure(
        ALLOWED_HOSTS=["127.0.0.1"],
        SECRET_KEY=os.urandom(16).hex(),
        ROOT_URLCONF=__name__,
        LOGIN_URL="/login/",
        USE_TZ=True,
        DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": f"{tempfile.mkdtemp()}/people"}},
        INSTALLED_APPS=apps,
        # Tables as they are today, without the steps of ten years.
        MIGRATION_MODULES={app.split(".")[-1]: None for app in apps},
        MIDDLEWARE=[
            "django.contrib.sessions.middleware.SessionMiddleware",
            "django.middleware.csrf.CsrfViewMiddleware",
            "django.contrib.auth.middleware.AuthenticationMiddleware",
        ],
        TEMPLATES=[
            {
                "BACKEND": "django.template.backends.django.DjangoTemplates",
                "OPTIONS": {"loaders": loaders, "context_processors": ["django.template.context_processors.request"]},
            }
        ],
        OAUTH2_PROVIDER={
            "OIDC_ENABLED": True,
            "OIDC_ISS_ENDPOINT": issuer,
            "OIDC_RSA_PRIVATE_KEY": key.decode(),
            "PKCE_REQUIRED": True,
            "SCOPES": {"openid": "who you are", "profile": "your name"},
            "DEVICE_FLOW_INTERVAL": 1,
            "OAUTH_DEVICE_VERIFICATION_URI": f"{issuer}/device/",
            "OAUTH2_VALIDATOR_CLASS": f"{__name__}.Claims",
        },
    )
    django.setup()

    from django.contrib.auth.models import User
    from django.contrib.auth.views import LoginView
    from django.core.management import call_command
    from django.core.servers.basehttp import run
    from django.core.wsgi import get_wsgi_application
    from django.urls import include, path
    from oauth2_provider.models import Application
    from oauth2_provider.oauth2_validators import OAuth2Validator

    class Claims(OAuth2Validator):
        def get_additional_claims(self, request):
            return {"preferred_username": request.user.username}

    here = sys.modules[__name__]
    here.Claims = Claims
    here.urlpatterns = [
        path("login/", LoginView.as_view()),
        path("", include("oauth2_provider.urls", namespace="oauth2_provider")),
    ]
    call_command("migrate", run_syncdb=True, verbosity=0)
    User.objects.create_user("ana", password="ana")
    for client, grant in [
        ("browsers", Application.GRANT_AUTHORIZATION_CODE),
        ("commands", Application.GRANT_DEVICE_CODE),
    ]:
        Application.objects.create(
            client_id=client,
            client_type=Application.CLIENT_PUBLIC,
            algorithm=Application.RS256_ALGORITHM,
            authorization_grant_type=grant,
            redirect_uris=" ".join(redirects) if client == "browsers" else "",
            skip_authorization=True,
        )
    print("ready", flush=True)
    run("127.0.0.1", port, get_wsgi_application(), threading=True)


class Browser:
    """Keeps cookies, follows redirects, and fills in forms."""

    def __init__(self):
        cookies = urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar())
        self.opener = urllib.request.build_opener(cookies)
        self.url = self.page = ""

    def open(self, url, **form):
        data = urllib.parse.urlencode(form).encode() if form else None
        headers = {"Origin": "{0.scheme}://{0.netloc}".format(urllib.parse.urlsplit(url))} if form else {}
        try:
            answer = self.opener.open(urllib.request.Request(url, data, headers))
        except urllib.error.HTTPError as refusal:
            answer = refusal
        with answer:
            self.url, self.page = answer.url, answer.read().decode()

    def fill(self, **form):
        token = re.search(r'csrfmiddlewaretoken" value="([^"]+)', self.page)
        self.open(self.url, csrfmiddlewaretoken=token[1], **form)

    def log_in_if_asked(self, provider):
        if self.url.startswith(f"{provider}/login/"):
            self.fill(username="ana", password="ana")


def main():
    what, *rest = sys.argv[1:]
    if what == "serve":
        serve(int(rest[0]), rest[1:])
    browser = Browser()
    if what == "browse":
        node, provider = rest
        browser.open(f"{node}/login/provider", at="provider")
        browser.log_in_if_asked(provider)
    elif what == "approve":
        url, code, provider = rest
        browser.open(url)
        browser.log_in_if_asked(provider)
        browser.fill(user_code=code)
        browser.fill(action="accept")
    print(browser.url, browser.page)


if __name__ == "__main__":
    main()
