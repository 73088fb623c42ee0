using System;
using System.Diagnostics.CodeAnalysis;
using System.IO;

namespace CoreEngine.Apply;

/// <summary>A persistent state machine that waits while its volume is full.</summary>
internal interface IWaitsForSpace
{
    /// <summary>Before it opens: names the volume to watch if it cannot even learn its database's path.</summary>
    void AssumeDirectory(string directory);
}

/// <summary>A restore has been rolled back and has waited for space. It needs the snapshot from its start.</summary>
[SuppressMessage("Design", "CA1032", Justification = "only the engine creates it")]
[SuppressMessage("Design", "CA1064", Justification = "only the engine catches it")]
internal sealed class RestoreAgainException(Exception cause) : IOException(cause.Message, cause);
