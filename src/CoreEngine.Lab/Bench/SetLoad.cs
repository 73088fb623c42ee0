using System;
using System.IO;
using System.Text;
using System.Threading;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Cli.Bench;

/// <summary>Generates fixed-size SETs with rotating keys and distinct values, and counts replies. One thread sends, one
/// reads replies, and any may read the counts.</summary>
internal sealed class SetLoad
{
    private const int KeysMax = 10_000;
    private const int Digits = 16;

    private readonly byte[] _command;
    private readonly int _valueAt;
    private readonly int _keyAt;
    private long _sequence;
    private long _done;
    private long _refused;
    private long _unknown;

    /// <param name="payload">Bytes of a value, at least 16.</param>
    internal SetLoad(int payload)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(payload, Digits);
        string head = $"*3\r\n$3\r\nSET\r\n${Digits}\r\n";
        string key = new('0', Digits);
        string middle = $"\r\n${payload}\r\n";
        _keyAt = head.Length;
        _valueAt = head.Length + key.Length + middle.Length;
        _command = Encoding.ASCII.GetBytes(head + key + middle + new string('x', payload) + "\r\n");
    }

    /// <summary>Replies that have come, of any kind.</summary>
    internal long Done => Volatile.Read(ref _done);

    internal long Refused => Volatile.Read(ref _refused);

    internal long Unknown => Volatile.Read(ref _unknown);

    /// <summary>The last error of the server; for display.</summary>
    internal string LastError { get; private set; } = "";

    /// <summary>Queues the next SET.</summary>
    internal void AddTo(RespConnection link)
    {
        Number(_sequence % KeysMax, _command.AsSpan(_keyAt, Digits));
        Number(_sequence, _command.AsSpan(_valueAt, Digits));
        _sequence++;
        link.AddEncoded(_command);
    }

    /// <summary>Records a reply.</summary>
    /// <returns>True when it says that the write was committed.</returns>
    /// <exception cref="IOException">The reply is not valid for a SET.</exception>
    internal bool Account(RespReply reply)
    {
        bool isDone = reply.Type == RespReplyType.Simple && reply.Text.Span.SequenceEqual("OK"u8);
        if (!isDone)
        {
            Note(reply);
        }

        Volatile.Write(ref _done, _done + 1);
        return isDone;
    }

    private void Note(RespReply reply)
    {
        if (reply.Type != RespReplyType.Error)
        {
            throw new IOException($"the server answered a SET with {reply.Type} {reply.String}");
        }

        LastError = $"-{reply.String}";
        ref long count = ref reply.IsError("UNKNOWN"u8) ? ref _unknown : ref _refused;
        Volatile.Write(ref count, count + 1);
    }

    private static void Number(long value, Span<byte> target)
    {
        for (int i = target.Length - 1; i >= 0; i--)
        {
            target[i] = (byte)('0' + (value % 10));
            value /= 10;
        }
    }
}
