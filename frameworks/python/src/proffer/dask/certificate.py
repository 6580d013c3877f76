"""The certificate with which the processes of one Dask cluster recognise each other."""

from datetime import datetime

from distributed.security import Security


def new_security() -> Security:
    """The key ends with its cluster, so the certificate has no time limits.

    That of `Security.temporary` expires after a year, and is not valid yet on agents whose clocks are behind.
    """
    # Clusters that are not secured work without this package.
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "proffer-dask")])
    builder = x509.CertificateBuilder().subject_name(name).issuer_name(name).public_key(key.public_key())
    builder = builder.not_valid_before(datetime(2000, 1, 1)).not_valid_after(datetime(9999, 12, 31))
    signed = builder.serial_number(x509.random_serial_number()).sign(key, SHA256())
    texts = {
        "cert": signed.public_bytes(Encoding.PEM).decode(),
        "key": key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode(),
    }
    files = {f"tls_{role}_{kind}": texts[kind] for role in ("client", "scheduler", "worker") for kind in texts}
    return Security(require_encryption=True, tls_ca_file=texts["cert"], **files)
