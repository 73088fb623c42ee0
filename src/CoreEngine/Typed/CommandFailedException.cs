using System;
using System.Diagnostics.CodeAnalysis;

namespace CoreEngine.Typed;

/// <summary>A database's command has thrown the inner exception, and its changes are undone.</summary>
[SuppressMessage("Design", "CA1032", Justification = "only the engine creates it")]
internal sealed class CommandFailedException(Exception cause)
    : CommandRejectedException(Rejection.Of(cause).Message, cause);
