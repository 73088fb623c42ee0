using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net.WebSockets;
using System.Threading.Tasks;
using CoreEngine.Yjs;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Load.Width;

/// <summary>Yjs rooms of so many separate insertions, over WebSockets and through the server's own calls.</summary>
internal static class YjsRows
{
    private const byte SyncStep1 = 0;
    private const byte SyncStep2 = 1;
    private const byte Update = 2;

    private static readonly (string Name, Func<Stage, Room, Task<Side[]>> Open)[] Verbs =
    [
        ("http/edit", EditsAsync), ("http/join", JoinsAsync), ("embedded/read", ReadsAsync),
        ("embedded/read-edited", EditedReadsAsync), ("embedded/apply", AppliesAsync),
    ];

    internal static IEnumerable<WidthRow> All =>
        from items in (int[])[10_000, 100_000]
        from row in Verbs
        select new WidthRow(
            $"yjs/{row.Name}-{WidthRow.Short(items)}",
            Figure.Cpu,
            async stage => await row.Open(stage, await FillAsync(stage, items)));

    private static async Task<Room> FillAsync(Stage stage, int items)
    {
        WebApplication app = (await WebHosts.OfAsync(stage))[1];
        var room = new Room(app.Services.GetRequiredService<Engine>(), app.Urls.First(), stage.NewName());
        await room.Engine.ApplyYjsUpdateAsync(room.Name, room.Type(items));
        return room;
    }

    private static async Task<Side> FieldAsync(Stage stage, Room room) =>
        TextRows.FieldWrites(stage, await room.Engine.Documents.OpenAsync("plain"));

    /// <summary>An edit is stored, and comes back to its author.</summary>
    private static async Task<Side[]> EditsAsync(Stage stage, Room room)
    {
        Client client = await stage.Own(new Client()).JoinAsync(room);
        Side edits = stage.Calls(Side.Ours, 1, _ => client.CallAsync(Update, room.Type(1), Update), it => it > 0);
        return [edits, await FieldAsync(stage, room)];
    }

    private static async Task<Side[]> AppliesAsync(Stage stage, Room room)
    {
        return [stage.Calls(Side.Ours, 1, _ => ApplyAsync(), static it => it), await FieldAsync(stage, room)];

        async ValueTask<bool> ApplyAsync()
        {
            await room.Engine.ApplyYjsUpdateAsync(room.Name, room.Type(1));
            return true;
        }
    }

    /// <summary>A further client downloads a room that is open.</summary>
    private static async Task<Side[]> JoinsAsync(Stage stage, Room room)
    {
        _ = await stage.Own(new Client()).JoinAsync(room);
        byte[] whole = (await room.Engine.ReadYjsRoomAsync(room.Name))!;
        WebApplication bare = stage.Own(WebHosts.CreateBuilder().Build());
        bare.Run(call => call.Response.Body.WriteAsync(whole).AsTask());
        await bare.StartAsync(stage.Stop);
        (WebHosts hosts, Uri url) = (await WebHosts.OfAsync(stage), new(bare.Urls.First()));
        return
        [
            stage.Calls(Side.Ours, 1, _ => JoinAsync(), bytes => bytes >= whole.Length),
            stage.Calls<byte[]>("a download", 1, _ => new(hosts.Http.GetByteArrayAsync(url)), it => it.Length > 0),
        ];

        async ValueTask<int> JoinAsync()
        {
            using var client = new Client();
            return (await client.JoinAsync(room)).RoomBytes;
        }
    }

    /// <summary>The room also has insertions and deletions that are too few to be compacted.</summary>
    private static async Task<Side[]> EditedReadsAsync(Stage stage, Room room)
    {
        for (int i = 0; i < 100; i++)
        {
            await room.Engine.ApplyYjsUpdateAsync(room.Name, room.Type(1));
            await room.Engine.ApplyYjsUpdateAsync(room.Name, room.Erase());
        }

        return await ReadsAsync(stage, room);
    }

    private static async Task<Side[]> ReadsAsync(Stage stage, Room room)
    {
        DocumentFields stored =
            (await room.Engine.Documents.OpenAsync(YjsExtensions.DocumentPrefix + room.Name)).Fields("updates");
        return
        [
            stage.Calls<byte[]?>(Side.Ours, 1, _ => new(room.Engine.ReadYjsRoomAsync(room.Name)), it => it?.Length > 0),
            stage.Calls("stored bytes", 1, _ => stored.ReadAsync(), static it => it.Value?.Count > 0),
        ];
    }

    private sealed record Room(Engine Engine, string Url, string Name)
    {
        private const int Author = 7;
        private const string Word = "parcel ";

        private readonly Random _random = new(1);
        private int _clock;

        /// <summary>A version 1 update that inserts words, each after a random earlier character.</summary>
        internal byte[] Type(int words)
        {
            using var bytes = new MemoryStream();
            using var update = new BinaryWriter(bytes);
            Array.ForEach([1, words, Author, _clock], update.Write7BitEncodedInt);
            for (int i = 0; i < words; i++, _clock += Word.Length)
            {
                // A string in the root type "t", or one with a left origin.
                update.Write((byte)(_clock == 0 ? 0x04 : 0x84));
                int[] position = _clock == 0 ? [1, 1, 't'] : [Author, _random.Next(_clock)];
                Array.ForEach(position, update.Write7BitEncodedInt);
                update.Write(Word);
            }

            update.Write((byte)0);
            return bytes.ToArray();
        }

        /// <summary>An update that deletes a random character.</summary>
        internal byte[] Erase()
        {
            using var bytes = new MemoryStream();
            using var update = new BinaryWriter(bytes);
            Array.ForEach([0, 1, Author, 1, _random.Next(_clock), 1], update.Write7BitEncodedInt);
            return bytes.ToArray();
        }
    }

    /// <summary>The part of y-websocket's protocol that carries edits.</summary>
    private sealed class Client : IDisposable
    {
        private readonly ClientWebSocket _socket = new() { Options = { Proxy = null } };
        private readonly byte[] _buffer = new byte[64 * 1024];

        internal int RoomBytes { get; private set; }

        public void Dispose() => _socket.Dispose();

        internal async Task<Client> JoinAsync(Room room)
        {
            await _socket.ConnectAsync(new($"ws{room.Url["http".Length..]}/yjs/{room.Name}"), default);
            RoomBytes = await CallAsync(SyncStep1, [0], SyncStep2);
            return this;
        }

        /// <summary>Sends under 128 bytes, and returns the length of the next message of a kind.</summary>
        internal async ValueTask<int> CallAsync(byte kind, byte[] content, byte awaited)
        {
            byte[] request = [0, kind, (byte)content.Length, .. content];
            await _socket.SendAsync(request, WebSocketMessageType.Binary, endOfMessage: true, default);
            while (true)
            {
                (int length, bool isAwaited) = (0, false);
                for (ValueWebSocketReceiveResult part = default; !part.EndOfMessage; length += part.Count)
                {
                    part = await _socket.ReceiveAsync(_buffer.AsMemory(), default);
                    Stage.Require(part.MessageType != WebSocketMessageType.Close, _socket.CloseStatusDescription);
                    isAwaited |= length == 0 && _buffer[0] == 0 && _buffer[1] == awaited;
                }

                if (isAwaited)
                {
                    return length;
                }
            }
        }
    }
}
