using System;
using System.IO;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>Certificate, key or roots cannot be used; the message names the file, the cause and the remedy.</summary>
internal sealed class CredentialException(string message, Exception? cause = null) : IOException(message, cause);
