using System;
using System.IO;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>Certificate, key or roots cannot be used; the message names the file, the cause and the remedy.</summary>
internal sealed class CredentialException : IOException
{
    public CredentialException()
    {
    }

    public CredentialException(string message)
        : base(message)
    {
    }

    public CredentialException(string message, Exception innerException)
        : base(message, innerException)
    {
    }
}
