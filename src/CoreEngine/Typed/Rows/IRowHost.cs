using System;
using System.Buffers;

namespace CoreEngine.Typed.Rows;

/// <summary>The instance of a transactional class that was given to the engine. Any thread.</summary>
internal interface IRowHost
{
    /// <summary>On a copy: whether a full memory budget refuses its last command.</summary>
    bool MayHaveGrown { get; }

    /// <summary>Returns a shallow copy, on which commands or a query can run beside those on other copies.</summary>
    IRowHost Copy(int applicationVersion);

    /// <summary>On a copy: runs a command, and writes its reply with the status.</summary>
    /// <exception cref="Exception">Whatever the command throws.</exception>
    void Run(ReadOnlySpan<byte> command, in CommandContext context, ArrayBufferWriter<byte> reply);

    /// <summary>On a copy: whether its last command declares an exception as a rejection.</summary>
    bool Expects(Exception error);

    /// <summary>On a copy: calls OnVersionRaised.</summary>
    void Raise(int previousVersion, in CommandContext context);

    /// <summary>Ends the instance's construction, unless a group has done so.</summary>
    /// <returns>False if it belongs to a group.</returns>
    bool TrySealAlone();

    void Warn(string text);
}
