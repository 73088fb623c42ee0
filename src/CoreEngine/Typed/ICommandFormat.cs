using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Typed;

/// <summary>
/// A command serializer that can describe its format to other releases. Used directly, it reads and writes as 0.2.0
/// did.
/// </summary>
internal interface ICommandFormat<T> : ISerializer<T>
{
    /// <summary>The members and kinds that this release reads. It is stored in the log, and equal for equal contracts.
    /// </summary>
    byte[] Shape { get; }

    /// <summary>Returns a thread-safe serializer that reads a command whole or throws, and that writes only what all
    /// readers read whole or throws <see cref="CommandRefusedException"/>.</summary>
    /// <remarks>What it reads depends only on <see cref="CommandReaders.Writer"/>.</remarks>
    ISerializer<T> Strict(CommandReaders readers);
}

/// <summary>The shapes that a group's commands must fit. An empty or malformed shape restricts nothing.</summary>
/// <param name="Baseline">The group's first shape. A member that it lacks is left out while it has its default value,
/// so that a retry has the same bytes in every release, and older releases can replay the log.</param>
/// <param name="Members">What each current member reads.</param>
internal sealed record CommandReaders(byte[] Baseline, IReadOnlyList<(uint Replica, byte[] Shape)> Members)
{
    internal static CommandReaders Any { get; } = new([], []);

    /// <summary>The shape of the release that wrote the commands to be read, or empty for this one.</summary>
    internal byte[] Writer { get; init; } = [];

    internal Spelling Spelling { get; init; }
}

/// <summary>How a command's strings are escaped. See <see cref="Codecs.JsonSink.IsCompact"/>.</summary>
internal enum Spelling
{
    Former,
    Compact,

    /// <summary>Compact, unless the class promises the bytes of a JSON context.</summary>
    Preferred,
}

/// <summary>A command cannot be proposed. The message names the member and the remedy.</summary>
[System.Diagnostics.CodeAnalysis.SuppressMessage("Design", "CA1032", Justification = "it never leaves the engine")]
[System.Diagnostics.CodeAnalysis.SuppressMessage("Design", "CA1064", Justification = "it never leaves the engine")]
internal sealed class CommandRefusedException(Refusal refusal, string message) : Exception(message)
{
    internal Refusal Refusal => refusal;
}
