using System;
using System.Buffers.Binary;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Hosting.SignalR;

/// <summary>Tells one peer, as soon as it answers, that messages for it were dropped. Thread-safe.</summary>
/// <remarks>A notice has the age of the last such message, so it spares the clients that have connected since.
/// </remarks>
/// <param name="send">Calls the peer.</param>
/// <param name="isWanted">False once this instance has stopped, or the peer has left.</param>
internal sealed class LossNotice(Func<byte[], Task<CallResult>> send, Func<bool> isWanted)
{
    internal const string Call = "coreengine.signalr.lost";

    private const int RetryMs = 250;

    private readonly Lock _gate = new();

    /// <summary>When the last dropped message was sent. Null if the peer knows.</summary>
    private long? _sentAtMs;

    /// <returns>The <see cref="Ambient.TickCount"/> of the last lost message, or a later one.</returns>
    internal static long Read(ReadOnlySpan<byte> notice) =>
        Ambient.TickCount - BinaryPrimitives.ReadInt64LittleEndian(notice);

    internal void Add(long sentAtMs)
    {
        lock (_gate)
        {
            _ = _sentAtMs is null ? Task.Run(DeliverAsync) : null;
            _sentAtMs = long.Max(_sentAtMs ?? sentAtMs, sentAtMs);
        }
    }

    private async Task DeliverAsync()
    {
        for (long? told = null; Next(told) is { } sentAtMs; await Ambient.Delay(RetryMs).ConfigureAwait(false))
        {
            byte[] notice = new byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(notice, Ambient.TickCount - sentAtMs);
            bool isDone = !isWanted()
                || (await send(notice).ConfigureAwait(false)).Status is CallStatus.Replied or CallStatus.NoHandler;
            told = isDone ? sentAtMs : told;
        }
    }

    private long? Next(long? told)
    {
        lock (_gate)
        {
            return _sentAtMs = _sentAtMs == told ? null : _sentAtMs;
        }
    }
}
