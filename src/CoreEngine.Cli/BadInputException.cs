using System;

namespace CoreEngine.Cli;

/// <summary>What the user gave makes no sense; each line of the message names one thing and its remedy.</summary>
internal sealed class BadInputException(string message, Exception? cause = null) : Exception(message, cause);
