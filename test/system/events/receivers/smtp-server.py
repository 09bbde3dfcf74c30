"""Runs aiosmtpd on loopback: smtp-server.py PORT LOG [CERTIFICATE KEY].

It offers a login even without TLS, and refuses the recipient left@. Each login and each mail is
appended to LOG as JSON, as Python's own parser decodes it.
"""
import asyncio
import email
import email.policy
import json
import ssl
import sys

from aiosmtpd.smtp import SMTP, AuthResult

port, log, *tls_files = sys.argv[1:]
tls = None
if tls_files:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(*tls_files)


def record(**entry):
    with open(log, "a") as file:
        print(json.dumps(entry), file=file)


def authenticate(server, session, envelope, mechanism, login):
    record(password=login.password.decode(), tls=session.ssl is not None)
    return AuthResult(success=True)


class Handler:
    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("left@"):
            return "550 5.1.1 no such user"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.strict)
        record(
            greeting=session.host_name,
            sender=envelope.mail_from,
            recipients=envelope.rcpt_tos,
            raw=envelope.content.decode(),
            headers={name: str(value) for name, value in mail.items()},
            defects=[str(defect) for value in mail.values() for defect in value.defects],
            body=mail.get_content().replace("\r\n", "\n"),
        )
        return "250 OK"


def connect():
    options = dict(tls_context=tls, authenticator=authenticate, auth_require_tls=False)
    return SMTP(Handler(), hostname="localhost", **options)


async def main():
    server = await asyncio.get_running_loop().create_server(connect, "127.0.0.1", int(port))
    await server.serve_forever()


asyncio.run(main())
