using System;
using System.Collections.Generic;

namespace CoreEngine.Cli.Sockets;

/// <summary>The operations that a socket waits for, or that would not block on it.</summary>
[Flags]
internal enum Readiness
{
    None = 0,
    Read = 1,
    Write = 2,
}

/// <summary>Finds the sockets that are ready. A socket is reported for as long as it stays ready, and also once it has
/// failed.</summary>
/// <remarks>For one thread, except <see cref="Wake"/>. The members throw if the operating system lacks
/// resources.</remarks>
internal interface IPoller : IDisposable
{
    /// <summary>Changes what is reported of a socket. It must be <see cref="Readiness.None"/> before the socket closes.
    /// </summary>
    void Watch(LoopSocket socket, Readiness before, Readiness after);

    /// <summary>Adds ready sockets to a list. If it takes only some, the others come first next time.</summary>
    /// <param name="mayBlock">Waits for a socket or for <see cref="Wake"/>. It may still return early.</param>
    void Poll(bool mayBlock, List<(LoopSocket Socket, Readiness Ready)> ready);

    /// <summary>Any thread: ends the current or next wait.</summary>
    void Wake();
}
