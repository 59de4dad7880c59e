"""A random password for the inspectors that a script starts. Without one, an inspector shows no data.

The import sets the environment, where the test programs, demo-shop and `conclave inspect` find it.
"""

import atexit
import os
import tempfile

PASSWORD = os.urandom(16).hex()
HEADERS = {"Authorization": f"Bearer {PASSWORD}"}


def logged_in(url: str) -> str:
    """The address for a browser."""
    return url.replace("//", f"//me:{PASSWORD}@", 1)


def _publish() -> None:
    descriptor, path = tempfile.mkstemp(prefix="conclave-password-")
    atexit.register(os.unlink, path)
    with os.fdopen(descriptor, "w") as file:
        file.write(PASSWORD)
    os.environ.update(INSPECTOR_PASSWORD=PASSWORD, CONCLAVE_INSPECTOR_PASSWORD_FILE=path)


_publish()
