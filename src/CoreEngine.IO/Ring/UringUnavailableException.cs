using System.Diagnostics.CodeAnalysis;
using System.IO;

namespace CoreEngine.IO.Ring;

/// <summary>The kernel refused to set up an io_uring after a successful probe, usually for lack of memory.</summary>
[SuppressMessage("Design", "CA1032", Justification = "internal, and always has a message")]
internal sealed class UringUnavailableException(string message) : IOException(message);
