"""The mail with which Cognito sends a person their first password.

Cognito sends the text as HTML, and replaces `{username}` and `{####}` in it by the name and the password.
"""

import html
import re
from typing import Final

from edgetrain.aws.accounts import TEMPORARY_PASSWORD_DAYS

SUBJECT: Final = "Your invitation to Edgetrain"
#: The user pool is created before the web app has an address, so its template cannot have one.
#: Nothing may touch the password, which can itself end with a full stop.
TEMPLATE: Final = f"""\
<p>You have been invited to Edgetrain.</p>
<p id="page">Whoever has invited you knows the address of its web app.</p>
<p>Your name:<br>
{{username}}
</p>
<p>Your temporary password:<br>
{{####}}
</p>
<p>It is valid for {TEMPORARY_PASSWORD_DAYS} days. When you sign in, you choose your own password.</p>"""
PAGE_PARAGRAPH: Final = re.compile(r'<p id="page">.*?</p>')


def insert_page(template: str, url: str) -> str:
    """Return the template with a link to the web app. A user's own template without that paragraph stays as it is."""
    escaped = html.escape(url)
    return PAGE_PARAGRAPH.sub(lambda _: f'<p id="page">Sign in at <a href="{escaped}">{escaped}</a></p>', template)
