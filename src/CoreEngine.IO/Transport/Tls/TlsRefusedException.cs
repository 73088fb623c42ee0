using System;
using System.IO;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>A TLS handshake failed. Caught and logged within the transport.</summary>
internal sealed class TlsRefusedException(HelloRefusal refusal, string message, Exception? cause = null)
    : IOException(message, cause)
{
    internal HelloRefusal Refusal => refusal;
}
