using System;
using System.Buffers;
using System.Collections.Concurrent;
using System.Linq;
using System.Net.WebSockets;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Yjs.Format;
using Xunit;

namespace CoreEngine.Yjs.Tests.Rooms;

/// <summary>A client that sends exactly what a test tells it to, and records what it receives.</summary>
internal sealed class Client : IDisposable
{
    private readonly ClientWebSocket _socket = new();
    private readonly UpdateSet _content = new();
    private Task _reading = Task.CompletedTask;

    internal int Status { get; private set; }

    internal ConcurrentQueue<byte[]> Messages { get; } = [];

    /// <summary>Each client's last state, which is "null" if it was removed.</summary>
    internal ConcurrentDictionary<long, string> States { get; } = [];

    internal bool IsClosed => _reading.IsCompleted;

    internal string? CloseText => _socket.CloseStatusDescription;

    /// <summary>An update in which a client types text, or more text at a later clock.</summary>
    internal static byte[] Typing(string text, int client = 1, int clock = 0)
    {
        var writer = new ArrayBufferWriter<byte>();
        long[] header = clock == 0 ? [1, 1, client, 0, 4, 1, 1, 't'] : [1, 1, client, clock];
        Array.ForEach(header, writer.WriteNumber);
        if (clock > 0)
        {
            writer.Write([(byte)0x84]);
            Array.ForEach<long>([client, clock - 1], writer.WriteNumber);
        }

        writer.WriteBytes(Encoding.UTF8.GetBytes(text));
        return [.. writer.WrittenSpan, 0];
    }

    internal static byte[] Deleting(int client, int clock, int length)
    {
        var writer = new ArrayBufferWriter<byte>();
        Array.ForEach<long>([0, 1, client, 1, clock, length], writer.WriteNumber);
        return writer.WrittenSpan.ToArray();
    }

    internal static byte[] Frame(byte[] type, ReadOnlySpan<byte> payload)
    {
        var writer = new ArrayBufferWriter<byte>();
        writer.WriteBytes(payload);
        return [.. type, .. writer.WrittenSpan];
    }

    internal static byte[] Presence(long client, long clock, string json)
    {
        var writer = new ArrayBufferWriter<byte>();
        Array.ForEach([1, client, clock], writer.WriteNumber);
        writer.WriteBytes(Encoding.UTF8.GetBytes(json));
        return Frame([1], writer.WrittenSpan);
    }

    public void Dispose() => _socket.Dispose();

    internal async Task ConnectAsync(Uri url, string? origin)
    {
        _socket.Options.CollectHttpResponseDetails = true;
        if (origin is not null)
        {
            _socket.Options.SetRequestHeader("Origin", origin);
        }

        _ = await Record.ExceptionAsync(() => _socket.ConnectAsync(url, default));
        Status = (int)_socket.HttpStatusCode;
    }

    internal void StartReading() => _reading = Task.Run(ReadAsync);

    internal Task SendAsync(byte[] message, WebSocketMessageType type = WebSocketMessageType.Binary) =>
        _socket.SendAsync(message, type, true, default);

    internal Task UpdateAsync(byte[] update) => SendAsync(Frame([0, 2], update));

    /// <summary>Asks for the room. The answer also shows that all earlier messages were handled.</summary>
    internal async Task SyncAsync()
    {
        Assert.Equal(101, Status);
        int answers = Count(0, 1);
        await SendAsync([0, 0, 1, 0]);
        await UntilAsync(() => Count(0, 1) > answers || _reading.IsCompleted);
        Assert.False(_reading.IsCompleted, $"closed with {_socket.CloseStatus}: {CloseText}");
    }

    internal int Count(params byte[] type) => Messages.Count(message => message.AsSpan().StartsWith(type));

    internal bool Has(byte[] update)
    {
        lock (_content)
        {
            return _content.Contains(update);
        }
    }

    /// <summary>All that it has received, as a browser would save it, and the state vector of that.</summary>
    internal (byte[] Update, byte[] Vector) Save()
    {
        lock (_content)
        {
            return (_content.Encode(), _content.StateVector());
        }
    }

    internal Task SeesAsync(long client, string json) =>
        UntilAsync(() => States.TryGetValue(client, out string? state) && state == json, $"{client} is {json}");

    /// <summary>Waits for the server to close the connection, and returns its code.</summary>
    internal async Task<int> ClosedAsync()
    {
        await _reading.WaitAsync(TimeSpan.FromMinutes(1));
        return (int)_socket.CloseStatus!;
    }

    internal Task<int> ReadUntilClosedAsync()
    {
        Assert.Equal(101, Status);
        StartReading();
        return ClosedAsync();
    }

    internal async Task LeaveAsync()
    {
        await _socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, default);
        Assert.Equal(1000, await ClosedAsync());
    }

    private async Task ReadAsync()
    {
        var message = new ArrayBufferWriter<byte>();
        while (await _socket.ReceiveAsync(message.GetMemory(4096), default) is var frame
            && frame.MessageType != WebSocketMessageType.Close)
        {
            message.Advance(frame.Count);
            if (frame.EndOfMessage)
            {
                Handle(message.WrittenSpan);
                Messages.Enqueue(message.WrittenSpan.ToArray());
                message.ResetWrittenCount();
            }
        }
    }

    private void Handle(ReadOnlySpan<byte> message)
    {
        if (message is [0, 1 or 2, ..])
        {
            lock (_content)
            {
                _content.Add(new Lib0Reader(message[2..]).ReadBytes());
            }
        }
        else if (message is [1, ..])
        {
            var reader = new Lib0Reader(new Lib0Reader(message[1..]).ReadBytes());
            for (int left = reader.ReadCount(); left > 0; left--)
            {
                (long client, _) = (reader.ReadNumber(), reader.ReadNumber());
                States[client] = Encoding.UTF8.GetString(reader.ReadString());
            }
        }
    }
}
