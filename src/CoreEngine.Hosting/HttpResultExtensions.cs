using CoreEngine.Model;
using Microsoft.AspNetCore.Http;
using static Microsoft.AspNetCore.Http.StatusCodes;

namespace CoreEngine.Hosting;

/// <summary>Turns the engine's results into HTTP responses. Status 503 always means that a retry is safe.</summary>
public static class HttpResultExtensions
{
    /// <summary>Returns 200 with the reply, 202 if the reply was lost, 409 with the state machine's rejection, 422 if
    /// the request itself is wrong, or 503. An unknown outcome is 503 with an idempotency key, and 500 without.
    /// </summary>
    public static IResult ToHttpResult<TReply>(this CommandResult<TReply> result) => result.Status switch
    {
        CommandStatus.Applied => TypedResults.Ok(result.Reply),
        CommandStatus.ReplyLost => TypedResults.StatusCode(Status202Accepted),
        CommandStatus.Rejected => TypedResults.Conflict(result.Error),
        CommandStatus.Refused => TypedResults.Problem(result.Error, statusCode: StatusOf(result.Receipt.Refusal)),
        _ when result.HasKey => TypedResults.Problem(result.Error, statusCode: Status503ServiceUnavailable),
        _ => TypedResults.Problem(
            $"{result.Error} A retry could apply it twice.", statusCode: Status500InternalServerError),
    };

    /// <summary>Returns 200 with the value, 404 if the value is null, or 503 if the read was refused.</summary>
    public static IResult ToHttpResult<TValue>(this QueryResult<TValue> result)
    {
        if (!result.Point.IsGranted)
        {
            return TypedResults.Problem(result.Point.Refusal.ToString(), statusCode: Status503ServiceUnavailable);
        }

        return result.Value is null ? TypedResults.NotFound() : TypedResults.Ok(result.Value);
    }

    private static int StatusOf(Refusal refusal) => refusal.Code
        is RefusalCode.RepeatDiffers or RefusalCode.EntryTooLarge or RefusalCode.NotSerializable
        or RefusalCode.InvalidCommand
        ? Status422UnprocessableEntity
        : Status503ServiceUnavailable;
}
