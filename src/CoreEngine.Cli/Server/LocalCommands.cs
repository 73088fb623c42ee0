using System;
using System.Text;
using CoreEngine.Cli.Documents;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Cli.Server;

/// <summary>Protocol housekeeping commands, which need neither the log nor the state.</summary>
internal static class LocalCommands
{
    /// <summary>Answers one command. False when the connection shall end after the reply.</summary>
    internal static bool Answer(
        CommandCode code, RespReader reader, ref RespWriter output, ServerState server, ClientLogin login)
    {
        switch (code)
        {
            case CommandCode.Ping or CommandCode.Echo or CommandCode.Select:
                AnswerConstant(code, reader, output);
                break;
            case CommandCode.Config:
                ConfigCommand.Answer(reader, output, server);
                break;
            case CommandCode.Command:
                CommandCommand.Answer(reader, output);
                break;
            case CommandCode.Client:
                AnswerClient(reader, output, login);
                break;
            case CommandCode.Hello:
                AnswerHello(reader, ref output, login);
                break;
            case CommandCode.Auth:
                AnswerAuth(reader, output, login);
                break;
            case CommandCode.Quit:
                output.SimpleString("OK"u8);
                return false;
            default:
                output.Error("ERR FLUSHALL and FLUSHDB are not supported: use DEL"u8);
                break;
        }

        return !login.HasFailedTooOften;
    }

    /// <summary>Answers PING, ECHO, SELECT or a queued UNWATCH, which depend only on their arguments.</summary>
    internal static void AnswerConstant(CommandCode code, RespReader reader, RespWriter output)
    {
        if (reader.Count == 1)
        {
            output.SimpleString(code == CommandCode.Ping ? "PONG"u8 : "OK"u8);
        }
        else if (code == CommandCode.Select)
        {
            output.Status(
                Is(reader.Argument(1), "0"u8) ? default : "ERR DB index is out of range: there is one database, 0"u8);
        }
        else
        {
            output.Bulk(reader.Argument(1));
        }
    }

    private static void AnswerAuth(RespReader reader, RespWriter output, ClientLogin login)
    {
        ReadOnlySpan<byte> user = reader.Count == 3 ? reader.Argument(1) : "default"u8;
        if (login.Authenticate(user, reader.Argument(reader.Count - 1), reader.Count == 3) is { } problem)
        {
            output.Error(Encoding.UTF8.GetBytes(problem));
            return;
        }

        output.SimpleString("OK"u8);
    }

    /// <returns>The error reply, or null.</returns>
    private static string? ApplyHelloOptions(RespReader reader, ClientLogin login)
    {
        (int auth, int name) = (0, 0);
        for (int i = 2; i < reader.Count; i += i == auth ? 3 : 2)
        {
            auth = Is(reader.Argument(i), "AUTH"u8) && i + 2 < reader.Count ? i : auth;
            name = Is(reader.Argument(i), "SETNAME"u8) && i + 1 < reader.Count ? i : name;
            if (auth != i && name != i)
            {
                return "ERR HELLO takes AUTH user password and SETNAME name";
            }
        }

        string? problem = auth > 0 ? login.Authenticate(reader.Argument(auth + 1), reader.Argument(auth + 2))
            : login.Access == Access.None ? login.Required
            : null;
        if (problem is null && name > 0)
        {
            login.SetName(reader.Argument(name + 1));
        }

        return problem;
    }

    private static void AnswerClient(RespReader reader, RespWriter output, ClientLogin login)
    {
        ReadOnlySpan<byte> action = reader.Argument(1);
        switch (reader.Count)
        {
            case 3 when Is(action, "SETNAME"u8):
                login.SetName(reader.Argument(2));
                output.SimpleString("OK"u8);
                break;
            case 4 when Is(action, "SETINFO"u8):
                output.SimpleString("OK"u8);
                break;
            case 2 when Is(action, "GETNAME"u8):
                DocumentReplies.Write(output, login.Name);
                break;
            case 2 when Is(action, "ID"u8):
                output.Integer(login.Id);
                break;
            default:
                output.Error(
                    "ERR unknown subcommand or wrong arguments for 'client'; use SETNAME, SETINFO, GETNAME or ID"u8);
                break;
        }
    }

    private static void AnswerHello(RespReader reader, ref RespWriter output, ClientLogin login)
    {
        if (reader.Count > 1 && reader.Argument(1) is not [(byte)'2' or (byte)'3'])
        {
            output.Error("NOPROTO unsupported protocol version: this server speaks RESP2 and RESP3"u8);
            return;
        }

        if (ApplyHelloOptions(reader, login) is { } problem)
        {
            output.Error(Encoding.UTF8.GetBytes(problem));
            return;
        }

        output = reader.Count > 1 ? output with { IsResp3 = Is(reader.Argument(1), "3"u8) } : output;
        output.Map(7);
        output.Bulk("server"u8);
        output.Bulk("coreengine"u8);
        output.Bulk("version"u8);

        // Clients choose commands by this number: below 2.6, StackExchange.Redis rounds expiries down to seconds.
        output.Bulk("6.0.0"u8);
        output.Bulk("proto"u8);
        output.Integer(output.IsResp3 ? 3 : 2);
        output.Bulk("mode"u8);
        output.Bulk("replicated"u8);
        output.Bulk("id"u8);
        output.Integer(login.Id);
        output.Bulk("role"u8);
        output.Bulk("master"u8); // Clients send writes only to a master, and every replica accepts them.
        output.Bulk("modules"u8);
        output.Array(0);
    }

    private static bool Is(ReadOnlySpan<byte> argument, ReadOnlySpan<byte> word) =>
        Ascii.EqualsIgnoreCase(argument, word);
}
