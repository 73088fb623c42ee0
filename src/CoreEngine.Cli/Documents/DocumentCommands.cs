using System.Text;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Server;
using CoreEngine.Model;

namespace CoreEngine.Cli.Documents;

/// <summary>Turns a RESP command into a change of the document.</summary>
internal static class DocumentCommands
{
    /// <summary>Builds a change from a command whose numeric arguments have been validated.</summary>
    internal static void Fill(DocumentChange change, CommandCode code, RespReader reader, Document document)
    {
        string key = Encoding.UTF8.GetString(reader.Argument(1));
        switch (code)
        {
            case CommandCode.DocumentIncr:
                change.Add(document.Counter(key), 1);
                break;
            case CommandCode.DocumentIncrBy:
                change.Add(document.Counter(key), Number(reader, 2));
                break;
            case CommandCode.DocumentFill:
                change.Add(document.BoundedCounter(key), Number(reader, 2));
                break;
            case CommandCode.DocumentTake:
                change.Add(document.BoundedCounter(key), -Number(reader, 2));
                break;
            case CommandCode.DocumentGrant:
                change.Grant(document.BoundedCounter(key), (int)Number(reader, 2), Number(reader, 3));
                break;
            case CommandCode.DocumentWrite:
                change.Set(document.Register(key), reader.Argument(2));
                break;
            case CommandCode.DocumentDel:
                change.Remove(document, key);
                break;
            default:
                FillMany(change, code, reader, document, key);
                break;
        }
    }

    /// <summary>Builds one atomic change from a command that takes any number of elements.</summary>
    private static void FillMany(
        DocumentChange change, CommandCode code, RespReader reader, Document document, string key)
    {
        int step = code == CommandCode.DocumentSetFields ? 2 : 1;
        for (int i = 2; i < reader.Count; i += step)
        {
            switch (code)
            {
                case CommandCode.DocumentAdd:
                    change.Add(document.Set(key), reader.Argument(i));
                    break;
                case CommandCode.DocumentRemove:
                    change.Remove(document.Set(key), reader.Argument(i));
                    break;
                case CommandCode.DocumentSetFields:
                    change.Set(
                        document.Fields(key), Encoding.UTF8.GetString(reader.Argument(i)), reader.Argument(i + 1));
                    break;
                default:
                    Invariant.Holds(code == CommandCode.DocumentRemoveFields);
                    change.Remove(document.Fields(key), Encoding.UTF8.GetString(reader.Argument(i)));
                    break;
            }
        }
    }

    private static long Number(RespReader reader, int argument)
    {
        bool isNumber = DocumentSession.TryNumber(reader, argument, out long number);
        Invariant.Holds(isNumber);
        return number;
    }
}
