using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using CoreEngine.Typed;

namespace CoreEngine.Clients.Wire;

/// <summary>Carries an exception to the caller. The types that callers commonly catch are kept.</summary>
internal sealed partial class Failure
{
    private const int MessageCharsMax = 4096;

    internal static Failure Of(Exception error)
    {
        var rejection = Rejection.Of(error);
        return new()
        {
            Type = error.GetType().Name,
            Message = Shorten(rejection.Message),
            ExceptionTypes = { rejection.Types },
        };
    }

    /// <summary>A message may quote the caller's input.</summary>
    internal static string Shorten(string text) => text[..int.Min(text.Length, MessageCharsMax)];

    [SuppressMessage("Usage", "CA2208", Justification = "the message names the replica's parameter")]
    internal Exception ToException() => Type switch
    {
        nameof(ArgumentException) => new ArgumentException(Message),
        nameof(ArgumentNullException) => new ArgumentNullException(null, Message),
        nameof(ArgumentOutOfRangeException) => new ArgumentOutOfRangeException(null, Message),
        nameof(CommandRejectedException) => new CommandRejectedException(Message),
        nameof(FormatException) => new FormatException(Message),
        nameof(InvalidOperationException) => new InvalidOperationException(Message),
        nameof(KeyNotFoundException) => new KeyNotFoundException(Message),
        nameof(NotSupportedException) => new NotSupportedException(Message),
        nameof(TimeoutException) => new TimeoutException(Message),
        nameof(UnauthorizedAccessException) => new UnauthorizedAccessException(Message),
        _ => new InvalidOperationException($"The call threw {Type} on the replica: {Message}"),
    };
}
