using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;

namespace CoreEngine.IO;

/// <summary>The clock, threads, disks, network and randomness of a simulation, in place of the operating system's.
/// </summary>
/// <remarks>Only <see cref="Ambient"/> calls it, and documents each member.</remarks>
internal interface IEnvironment
{
    TimeProvider Time { get; }

    long MonotonicNs { get; }

    INetwork Network { get; }

    Random Random { get; }

    void CancelAfter(CancellationTokenSource source, TimeSpan delay);

    void StartThread(Func<bool> step);

    ISleeper CreateSleeper();

    bool Wait(Task task, TimeSpan timeout);

    bool SpinUntil(Func<bool> condition, TimeSpan timeout);

    ValueTask<T> Adopt<T>(ValueTask<T> wait);

    IIoRing OpenRing(string directory, bool isReadOnly);
}

/// <summary>Lets one thread from <see cref="Ambient.StartThread"/> sleep between two of its steps.</summary>
internal interface ISleeper
{
    /// <summary>Must be the last thing that a step does. A simulation returns at once, and delays the next step.
    /// </summary>
    /// <param name="timeoutNs">Negative for no timeout. The sleep may end early.</param>
    void Sleep(long timeoutNs);

    /// <summary>Any thread: ends the current or the next sleep.</summary>
    void Wake();
}
