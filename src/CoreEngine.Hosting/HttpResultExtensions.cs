using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using CoreEngine.Model;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.HttpResults;
using Microsoft.AspNetCore.Mvc;
using static Microsoft.AspNetCore.Http.StatusCodes;

namespace CoreEngine.Hosting;

/// <summary>Turns the engine's results into HTTP responses. Status 503 always means that a retry is safe.</summary>
/// <remarks>Replies and values are written with the application's HTTP JSON options.</remarks>
public static partial class HttpResultExtensions
{
    /// <summary>ASP.NET Core's default options. A trimmed application may lack the contracts of errors.</summary>
    private static readonly ErrorJson Errors =
        new(new(JsonSerializerDefaults.Web) { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });

    /// <summary>Returns 200 with the reply, 202 if the command was applied but its reply lost, 409 with the state
    /// machine's rejection, 410 if an earlier attempt's outcome is forgotten, 422 if the request itself is wrong, or
    /// 503. An unknown outcome is 503 with an idempotency key, and 500 without.</summary>
    public static IResult ToHttpResult<TReply>(this CommandResult<TReply> result) => result.Status switch
    {
        CommandStatus.Applied => TypedResults.Ok(result.Reply),

        // The evicted reply may have been a rejection.
        CommandStatus.ReplyLost when result.Receipt is { IsReplyEvicted: true, IsReplyTooLarge: false } =>
            Problem(result.Error, Status410Gone),
        CommandStatus.ReplyLost => TypedResults.StatusCode(Status202Accepted),
        CommandStatus.Rejected => TypedResults.Json(result.Error, Errors.String, statusCode: Status409Conflict),
        CommandStatus.Refused => Problem(result.Error, StatusOf(result.Receipt.Refusal)),
        _ when result.HasKey => Problem(result.Error, Status503ServiceUnavailable),
        _ => Problem($"{result.Error} A retry could apply it twice.", Status500InternalServerError),
    };

    /// <summary>Returns 200 with the value, 404 if the value is null, 422 if the group cannot serve such a read, or
    /// 503.</summary>
    public static IResult ToHttpResult<TValue>(this QueryResult<TValue> result)
    {
        if (!result.Point.IsGranted)
        {
            return Problem(result.Point.Refusal.ToString(), StatusOf(result.Point.Refusal));
        }

        return result.Value is null ? TypedResults.NotFound() : TypedResults.Ok(result.Value);
    }

    private static JsonHttpResult<ProblemDetails> Problem(string? detail, int status)
    {
        ProblemDetails problem = TypedResults.Problem(detail, statusCode: status).ProblemDetails;
        return TypedResults.Json(problem, Errors.ProblemDetails, "application/problem+json", status);
    }

    private static int StatusOf(Refusal refusal) => refusal.Code switch
    {
        RefusalCode.SessionExpired or RefusalCode.SequenceTooOld => Status410Gone,
        RefusalCode.RepeatDiffers or RefusalCode.EntryTooLarge or RefusalCode.NotSerializable
            or RefusalCode.InvalidCommand or RefusalCode.LeaseOff or RefusalCode.NoHistory
            or RefusalCode.NotSupportedByProtocol => Status422UnprocessableEntity,
        _ => Status503ServiceUnavailable,
    };

    [JsonSerializable(typeof(ProblemDetails))]
    private sealed partial class ErrorJson : JsonSerializerContext;
}
