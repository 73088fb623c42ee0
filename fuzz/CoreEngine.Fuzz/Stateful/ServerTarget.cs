using System;
using System.Buffers;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Server;
using CoreEngine.Model;

namespace CoreEngine.Fuzz.Stateful;

/// <summary>Pipelines RESP commands into a <see cref="LiveServer"/>. Each must get one well-formed reply.</summary>
/// <remarks>The argument <c>@</c> stands for the ID of an open session. <c>%</c> and one more byte stand for that
/// <see cref="Operand"/> as an unsigned number, and <c>~</c> and a byte for a signed one.</remarks>
internal sealed class ServerTarget
{
    /// <summary>Inputs share a server, because starting one takes far longer than running an input.</summary>
    private const int InputsPerServer = 500;

    private static readonly string[] Seeds =
    [
        "set k ~1 nx\nincr k\nappend k 2\ncas k a b\nget k\nexists k j\ndel k j\ndbsize\n",
        "mset k ~1 j 2\nmsetnx i 1\nmget k j\nincrby k ~2\ndecrby k ~3\ndecr j\nsetnx k 1\nunlink k\nauth a b\n",
        "set k v px %1 nx\nttl k\nexpire k ~2 gt\npexpireat k %3\npttl k\nset k v keepttl\npersist k\nsetex k %2 v\n",
        "ce.admin backup stale\nce.admin backup next\n",
        "session open 5000\nincr n\nsession repeat 1\nincr n\nsession\nsession close\n",
        "session resume @ %2\nincr n\nsession repeat %1\nset k v\n",
        "readlevel stale %5\nget k\nreadlevel entries ~1\nget k\nreadlevel own\nget k\nreadlevel\n",
        "c.incr c\nc.incrby c ~5\nc.get c\nc.fill b ~9\nc.take b ~1\nc.grant b 1 ~1\nc.left b\n",
        "c.sadd s a b\nc.srem s a\nc.smembers s\nc.sismember s b\nc.scard s\nc.del s\nc.keys\n",
        "c.hset h f v\nc.hget h f\nc.hgetall h\nc.hdel h f\nc.write r v\nc.read r\nc.token\nc.wait 0\n",
        "hello 2\nclient setname a\nconfig get save\ncommand info get\nselect 0\necho \"a\\r\\n\"\ninfo\nquit\n",
        "ce.admin status\nce.admin members\nce.admin documents\nce.admin transfer %1 %9\nce.admin remove %2\n",
        "ce.admin snapshot\nce.admin force-recover accept-data-loss\n",
        "multi\nset k ~1 px %9\nincr k\nmget k j\nexists k\nttl k\ndbsize\nping\nincrby k x\nexec\nmulti\ndiscard\n",
        "session resume @ %2\nsession repeat %1\nmulti\nget k\nexec\nwatch k\nmulti\ninfo\nexec\nunwatch\n",
        "hello 3\nget j\nconfig get save\nc.hgetall h\nmulti\nget j\nexec\nPUT / HTTP/1.1\n",
    ];

    private LiveServer? _server;

    internal static Target Create()
    {
        var target = new ServerTarget();
        return new Target("server", target.Run, [.. Seeds.Select(Encoding.ASCII.GetBytes)])
        {
            IsStateful = true,
            InputBytesMax = 512,
            Tokens = [" \"\"", " %1", " ~1", .. CommandTable.All.ToArray().Select(static entry => $"\n{entry.Name} ")],
            Reset = target.Reset,
        };
    }

    /// <summary>Re-encodes the input's commands, so that the server sees only commands that were screened.</summary>
    /// <returns>The number of commands.</returns>
    internal static int Encode(ReadOnlySpan<byte> input, ulong session, IBufferWriter<byte> request)
    {
        using var reader = new RespReader(new RespLimits());
        var writer = new RespWriter(request);
        int count = 0;
        CommandCode? code = null;
        RespReadStatus status = default;
        while (code != CommandCode.Quit && (status = reader.Read(ref input)) == RespReadStatus.Command)
        {
            code = CommandTable.Find(reader.Argument(0))?.Code;

            // CE.ADMIN ADD would make the server connect to an address that the fuzzer made up.
            if (code == CommandCode.Admin && reader.Count > 3
                && !Ascii.EqualsIgnoreCase(reader.Argument(1), "transfer"u8))
            {
                continue;
            }

            count++;
            writer.Array(reader.Count);
            for (int i = 0; i < reader.Count; i++)
            {
                writer.Bulk(Expand(reader.Argument(i), session));
            }
        }

        if (status == RespReadStatus.ProtocolError)
        {
            // The request line gets an error, and nothing after it gets a reply.
            request.Write("PUT / HTTP/1.1\r\nHost: localhost\r\n\r\nPING\r\n"u8);
            count++;
        }

        return count;
    }

    private static ReadOnlySpan<byte> Expand(ReadOnlySpan<byte> argument, ulong session) => argument switch
    {
        [(byte)'@'] => Encoding.ASCII.GetBytes($"{session}"),
        [(byte)'%', byte code] => Encoding.ASCII.GetBytes($"{new Operand(code).Unsigned}"),
        [(byte)'~', byte code] => Encoding.ASCII.GetBytes($"{new Operand(code).Signed}"),
        _ => argument,
    };

    private static void SkipReply(ref ReadOnlySpan<byte> replies)
    {
        int end = replies.IndexOfAny("\r\n"u8);
        Invariant.Holds(end > 0 && replies[end..].StartsWith("\r\n"u8));
        char type = (char)replies[0];
        Invariant.Holds("+-:$*_%".Contains(type, StringComparison.Ordinal));
        long number = type is '+' or '-' or '_' ? 0 : long.Parse(replies[1..end], provider: null);
        replies = replies[(end + 2)..];
        if (type == '$' && number >= 0)
        {
            Invariant.Holds(replies[(int)number..].StartsWith("\r\n"u8));
            replies = replies[((int)number + 2)..];
        }

        for (int i = 0; i < (type == '*' ? number : type == '%' ? 2 * number : 0); i++)
        {
            SkipReply(ref replies);
        }
    }

    private bool Run(ReadOnlySpan<byte> input)
    {
        if (_server?.Connections >= InputsPerServer)
        {
            Reset();
        }

        _server ??= Task.Run(LiveServer.StartAsync).GetAwaiter().GetResult();
        var request = new ArrayBufferWriter<byte>();
        int commands = Encode(input, _server.SessionId, request);
        byte[] received = commands == 0 ? [] : _server.Exchange(request.WrittenSpan);
        ReadOnlySpan<byte> replies = received;
        for (int i = 0; i < commands; i++)
        {
            if (replies.IsEmpty)
            {
                string last = Encoding.Latin1.GetString(received.AsSpan(int.Max(0, received.Length - 200)));
                throw new InvariantException($"{i} replies to {commands} commands, ending with: {last}");
            }

            SkipReply(ref replies);
        }

        Invariant.Holds(replies.IsEmpty);
        return commands > 0;
    }

    private void Reset()
    {
        if (_server is { } server)
        {
            _server = null;
            Task.Run(async () => await server.DisposeAsync()).GetAwaiter().GetResult();
        }
    }
}
