using System;
using System.Diagnostics.CodeAnalysis;

namespace CoreEngine.Cli;

/// <summary>Invalid user input. Each line of the message names one problem and its remedy.</summary>
[SuppressMessage("Design", "CA1032", Justification = "internal, and always has a message")]
internal sealed class BadInputException(string message, Exception? cause = null) : Exception(message, cause);
