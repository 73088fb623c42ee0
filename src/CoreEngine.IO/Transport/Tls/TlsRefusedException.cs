using System;
using System.IO;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>A TLS handshake failed. Caught and logged within the transport.</summary>
internal sealed class TlsRefusedException : IOException
{
    public TlsRefusedException()
    {
    }

    public TlsRefusedException(string message)
        : base(message)
    {
    }

    public TlsRefusedException(string message, Exception innerException)
        : base(message, innerException)
    {
    }

    internal TlsRefusedException(HelloRefusal refusal, string message, Exception? innerException = null)
        : base(message, innerException) => Refusal = refusal;

    internal HelloRefusal Refusal { get; } = HelloRefusal.TlsFailed;
}
