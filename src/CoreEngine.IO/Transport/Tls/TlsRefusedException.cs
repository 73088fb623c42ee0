using System;
using System.Diagnostics.CodeAnalysis;
using System.IO;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>A TLS handshake failed. Caught and logged within the transport.</summary>
[SuppressMessage("Design", "CA1032", Justification = "internal, and always has a message")]
internal sealed class TlsRefusedException(HelloRefusal refusal, string message, Exception? cause = null)
    : IOException(message, cause)
{
    internal HelloRefusal Refusal => refusal;
}
