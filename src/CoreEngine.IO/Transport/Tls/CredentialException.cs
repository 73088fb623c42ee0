using System;
using System.Diagnostics.CodeAnalysis;
using System.IO;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>Certificate, key or roots cannot be used; the message names the file, the cause and the remedy.</summary>
[SuppressMessage("Design", "CA1032", Justification = "internal, and always has a message")]
internal sealed class CredentialException(string message, Exception? cause = null) : IOException(message, cause);
