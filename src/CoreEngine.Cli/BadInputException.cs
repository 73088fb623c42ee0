using System;
using System.Diagnostics.CodeAnalysis;

namespace CoreEngine.Cli;

/// <summary>What the user gave makes no sense; each line of the message names one thing and its remedy.</summary>
[SuppressMessage("Design", "CA1032", Justification = "internal, and always has a message")]
internal sealed class BadInputException(string message, Exception? cause = null) : Exception(message, cause);
