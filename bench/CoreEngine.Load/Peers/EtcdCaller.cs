using System;
using System.Buffers.Binary;
using System.Diagnostics;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Workload;

namespace CoreEngine.Load.Peers;

/// <summary>One caller: puts a value under a random key, waits, puts the next.</summary>
internal sealed class EtcdCaller
{
    internal const string Method = "/etcdserverpb.KV/Put";
    internal const byte KeyField = 1 << 3 | 2;
    internal const byte ValueField = 2 << 3 | 2;

    private const int KeyBytes = 8;
    private const int KeysMax = 100_000;

    private readonly GrpcChannel _channel;
    private readonly Random _chance;
    private readonly byte[] _frame;
    private readonly int _keyAt;
    private Latencies? _latencies;
    private bool _stopping;
    private long _done;
    private long _refused;

    internal EtcdCaller(GrpcChannel channel, int payload, int seed)
    {
        _channel = channel;
        _chance = new Random(seed);
        byte[] length = Varint(payload);
        byte[] value = new byte[payload];
        _chance.NextBytes(value);
        byte[] key = new byte[KeyBytes];
        _frame = GrpcChannel.Frame([KeyField, KeyBytes, .. key, ValueField, .. length, .. value]);
        _keyAt = _frame.Length - payload - length.Length - 1 - KeyBytes;
    }

    internal long Done => Volatile.Read(ref _done);

    internal long Refused => Volatile.Read(ref _refused);

    /// <summary>What the server said last when it refused; for people.</summary>
    internal string LastError { get; private set; } = "";

    /// <summary>A field of bytes as protocol buffers write it.</summary>
    internal static byte[] Field(byte tag, byte[] bytes) => [tag, .. Varint(bytes.Length), .. bytes];

    internal void Measure(Latencies? latencies) => Volatile.Write(ref _latencies, latencies);

    internal void Stop() => Volatile.Write(ref _stopping, true);

    /// <summary>Until <see cref="Stop"/>.</summary>
    internal async Task RunAsync(CancellationToken cancellationToken)
    {
        await Task.Yield();
        while (!Volatile.Read(ref _stopping))
        {
            BinaryPrimitives.WriteInt64BigEndian(_frame.AsSpan(_keyAt), _chance.Next(KeysMax));
            long started = Stopwatch.GetTimestamp();
            string? error = await _channel.CallAsync(_frame, cancellationToken).ConfigureAwait(false);
            if (error is not null)
            {
                LastError = error;
                Volatile.Write(ref _refused, _refused + 1);
                continue;
            }

            Volatile.Read(ref _latencies)?.RecordSince(started);
            Volatile.Write(ref _done, _done + 1);
        }
    }

    /// <summary>A length as protocol buffers write it.</summary>
    private static byte[] Varint(int value)
    {
        using var bytes = new MemoryStream();
        for (; value >= 0x80; value >>= 7)
        {
            bytes.WriteByte((byte)(value & 0x7F | 0x80));
        }

        bytes.WriteByte((byte)value);
        return bytes.ToArray();
    }
}
