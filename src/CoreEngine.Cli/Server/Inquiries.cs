using System;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Cli.Server;

/// <summary>Answers one connection's INFO and CE.ADMIN, and keeps its downloads.</summary>
/// <remarks>For one task at a time.</remarks>
internal sealed class Inquiries(ServerState server) : IDisposable
{
    private const int AdminWordBytesMax = 256;

    private readonly BackupDownload _backup = new(server);
    private readonly FeedDownload _feed = new(server);

    /// <summary>Ends the downloads. New ones may follow.</summary>
    public void Dispose()
    {
        _backup.Dispose();
        _feed.Dispose();
    }

    /// <param name="lastWrite">The log index of the connection's last committed write, or 0.</param>
    internal async ValueTask AnswerAsync(CommandCode code, RespReader reader, ulong lastWrite, RespWriter output)
    {
        if (code == CommandCode.Info)
        {
            output.Bulk(Encoding.UTF8.GetBytes(await ServerReport.RenderAsync(server, CommandText.Words(reader))));
            return;
        }

        string[] words = CommandText.Words(reader, AdminWordBytesMax);
        string action = words[0].ToUpperInvariant();
        if (action is not ("BACKUP" or "FEED"))
        {
            Write(await AdminCommand.AnswerAsync(server, action, words[1..], lastWrite), output);
        }
        else if (await (action == "FEED" ? _feed.AnswerAsync(words, output) : _backup.AnswerAsync(words, output))
            is { } problem)
        {
            Write(AdminReply.Error(problem), output);
        }
    }

    private static void Write(in AdminReply reply, RespWriter output)
    {
        if (reply.IsError)
        {
            output.Error(Encoding.UTF8.GetBytes(reply.Text.ReplaceLineEndings(" ")));
        }
        else
        {
            output.Bulk(Encoding.UTF8.GetBytes(reply.Text));
        }
    }
}
