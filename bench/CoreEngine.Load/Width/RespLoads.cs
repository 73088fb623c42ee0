using System;
using System.Buffers;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;
using CoreEngine.Load.Features;

namespace CoreEngine.Load.Width;

/// <summary>Loads for any server that speaks RESP. Each returns its rate, and its number of requests.</summary>
internal static class RespLoads
{
    private const int Keys = 1000;

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    /// <summary>Stores the keys that redis-benchmark reads.</summary>
    internal static async Task FillAsync(IPEndPoint server, int bytes)
    {
        using RespConnection link = await RespConnection.ConnectAsync(server, Patience, default);
        for (int key = 0; key < Keys; key++)
        {
            RespReply reply = await link.CallAsync("SET", $"key:{key:D12}", new('x', bytes));
            Stage.Require(reply.Type == RespReplyType.Simple, reply.String);
        }
    }

    /// <remarks>The tool fails at the first error reply.</remarks>
    internal static async Task<(double Rate, long Count)> BenchmarkAsync(IPEndPoint server, string flags, int requests)
    {
        string line = $"redis-benchmark -h {server.Address} -p {server.Port} --csv -r {Keys} -n {requests}";
        string csv = (await ChildProcess.RunAsync($"{line} {flags}".Split(' '), null, Patience)).RequireSuccess();
        string rate = csv.TrimEnd().Split('\n')[^1].Split(',')[1].Trim('"');
        return (double.Parse(rate, CultureInfo.InvariantCulture), requests);
    }

    /// <summary>redis-benchmark cannot send two commands in turn, so both servers get this client.</summary>
    internal static async Task<(double Rate, long Count)> CallAsync(IPEndPoint server, bool waits, double seconds)
    {
        byte[][] requests = [.. Enumerable.Range(0, Keys).Select(key => Encoding.ASCII.GetBytes(
            $"*3\r\n$3\r\nSET\r\n$16\r\nkey:{key:D12}\r\n$256\r\n{new string('x', 256)}\r\n"
            + (waits ? "WAITAOF 1 1 0\r\n" : "")))];
        long total = 0;
        Throughput result =
            await Throughput.OfAsync(async () => total = await OverheadRows.RoundAsync(64, seconds, RepeatAsync));
        return (result.Rate, total);

        async Task<long> RepeatAsync(CancellationToken end)
        {
            using var client = new TcpClient { NoDelay = true };
            await client.ConnectAsync(server, CancellationToken.None);
            byte[] expected = waits ? [.. "+OK\r\n*2\r\n:1\r\n"u8] : [.. "+OK\r\n"u8];
            byte[] reply = new byte[expected.Length + (waits ? ":1\r\n".Length : 0)];
            long count = 0;
            for (; !end.IsCancellationRequested; count++)
            {
                await client.GetStream().WriteAsync(requests[Random.Shared.Next(Keys)], CancellationToken.None);
                await client.GetStream().ReadExactlyAsync(reply, CancellationToken.None);
                if (!reply.StartsWith(expected))
                {
                    throw new IOException($"a write failed: {Encoding.UTF8.GetString(reply)}");
                }
            }

            return count;
        }
    }

    /// <summary>64 callers share one connection, as in StackExchange.Redis: each reply starts another command.
    /// </summary>
    internal static async Task<(double Rate, long Count)> MultiplexAsync(
        IPEndPoint server, int writePercent, double seconds)
    {
        string value = $"$256\r\n{new string('x', 256)}\r\n";
        byte[][] sets = Encode(key => $"*3\r\n$3\r\nSET\r\n$7\r\nmix:{key:D3}\r\n{value}");
        byte[][] gets = Encode(key => $"*2\r\n$3\r\nGET\r\n$7\r\nmix:{key:D3}\r\n");
        long total = 0;
        Throughput result =
            await Throughput.OfAsync(async () => total = await OverheadRows.RoundAsync(1, seconds, RepeatAsync));
        return (result.Rate, total);

        static byte[][] Encode(Func<int, string> text) =>
            [.. Enumerable.Range(0, Keys).Select(key => Encoding.ASCII.GetBytes(text(key)))];

        async Task<long> RepeatAsync(CancellationToken end)
        {
            using var client = new TcpClient { NoDelay = true };
            await client.ConnectAsync(server, CancellationToken.None);
            (ArrayBufferWriter<byte> output, byte[] input) = (new(), new byte[64 * 1024]);
            (long sent, long answered, int held) = (0, 0, 0);
            while (!end.IsCancellationRequested || answered < sent)
            {
                for (output.ResetWrittenCount(); !end.IsCancellationRequested && sent < answered + 64; sent++)
                {
                    output.Write(sent < Keys ? sets[sent]
                        : (Random.Shared.Next(100) < writePercent ? sets : gets)[Random.Shared.Next(Keys)]);
                }

                await client.GetStream().WriteAsync(output.WrittenMemory, CancellationToken.None);
                held += await client.GetStream().ReadAtLeastAsync(
                    input.AsMemory(held), 1, true, CancellationToken.None);
                answered += TakeReplies(input, ref held, value.Length);
            }

            return answered;
        }
    }

    /// <summary>Removes the complete replies from the buffer, and returns their number.</summary>
    private static int TakeReplies(byte[] input, ref int held, int valueBytes)
    {
        Span<byte> rest = input.AsSpan(0, held);
        int count = 0;
        for (; rest.Length >= 5 && (rest[0] != '$' || rest[1] != '2' || rest.Length >= valueBytes); count++)
        {
            rest = rest.StartsWith("+OK\r\n"u8) ? rest[5..]
                : rest.StartsWith("$256\r"u8) ? rest[valueBytes..]
                : throw new IOException($"a command failed: {Encoding.UTF8.GetString(rest)}");
        }

        rest.CopyTo(input);
        held = rest.Length;
        return count;
    }
}
